# A guest in one boot sector, which boots within a second. It echoes each key of its serial line or keyboard:
#   +  counts up in memory and on its disk     =  prints the count on the disk, and that in memory
#   b  keeps its CPU busy                      o  powers off
# From a CD, it installs itself on the disk and reboots.
	.code16
	.set ORIGIN, 0x7c00
	.set SECTOR, 0x8000
	xor %si, %si
	mov %si, %ds
	mov %si, %es
	cmp $0x80, %dl
	je next
	mov $ORIGIN, %bx
	mov $1, %cx
	mov $0x0301, %ax
	call transfer
	mov $0xfe, %al
	out %al, $0x64
next:	xor %ah, %ah
	int $0x16
	call print
	cmp $'b', %al
busy:	je busy
	cmp $'o', %al
	je off
	cmp $'+', %al
	je count
	cmp $'=', %al
	jne next
	call load
	mov SECTOR, %al
	call digit
	mov %si, %ax
	call digit
	jmp next
count:	call load
	incb SECTOR
	inc %si
	mov $0x0301, %ax
	call transfer
	jmp next
# The BIOS sends the echo at a tick of its timer.
off:	sti
	hlt
	hlt
	hlt
	mov $0x604, %dx
	mov $0x2000, %ax
	out %ax, %dx
	jmp off
load:	mov $SECTOR, %bx
	mov $2, %cx
	mov $0x0201, %ax
transfer:
	mov $0x80, %dx
	int $0x13
	ret
digit:	add $'0', %al
print:	pusha
	mov $0x0e, %ah
	xor %bx, %bx
	int $0x10
	popa
	ret
	.org 510
	.word 0xaa55
