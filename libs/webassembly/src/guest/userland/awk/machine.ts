// Runs an awk program over its input.
import { environment } from "dvos/environment";
import { Input } from "dvos/input";
import { out, Output, warnings } from "dvos/output";
import { Regex } from "dvos/regex";
import { closeInput, openInput } from "../inputs";
import { callBuiltin } from "./functions";
import { unescaped } from "./lexer";
import { isName } from "../shell/parser";
import { Cell, dynamicRegex, nextRecord, Record } from "./records";
import { closeAll, sourceOf, targetOf } from "./streams";
import {
  AND, ARGC, ARGV, ARITHMETIC, ASSIGNMENT, BLOCK, BREAK, BUILTIN, CALL, CHOICE, COMPARISON, CONCATENATION, CONSTANT, CONTINUE, CONVFMT, DELETE, DO, ELEMENT,
  ENVIRON, EQUAL, EXIT, EXPRESSION, fail, FIELD, FILENAME, FNR, FOR, FOR_IN, FS, Function, GREATER, GROUPING, IF, INCREMENT, LESS, MATCH, MEMBERSHIP,
  NEXT_FILE, NF, Node, NOT, NR, OFMT, OFS, OR, ORS, PRINT, PRINTF, Program, REGEX, RETURN, RS, Rule, SUBSEP, VARIABLE, WHILE,
} from "./syntax";
import { formatted, nothing, ofInput, ofNumber, ofText, ofTruth, Value } from "./value";

const GO_ON: i32 = 0;

export class Machine {
  globals: Cell[] = [];
  record: Record = new Record(this.globals);
  private functions: Map<string, Function> = new Map();
  /** The parameters of the function that is being run. */
  private frame: Cell[] = [];
  /** The statement that has ended others before their time; GO_ON when none has. */
  private leaving: i32 = GO_ON;
  private returned: Value = nothing;
  private exitCode: i32 = 0;
  private input: Input | null = null;
  private operand: i32 = 0;
  private hasRead: bool = false;

  constructor(private program: Program, operands: string[]) {
    for (let i = 0; i < program.globals.length; i++) this.globals.push(new Cell());
    for (let i = 0; i < program.functions.length; i++) this.functions.set(program.functions[i].name, program.functions[i]);
    this.setGlobal(NR, ofNumber(0));
    this.setGlobal(FNR, ofNumber(0));
    this.setGlobal(FS, ofText(" "));
    this.setGlobal(OFS, ofText(" "));
    this.setGlobal(RS, ofText("\n"));
    this.setGlobal(ORS, ofText("\n"));
    this.setGlobal(SUBSEP, ofText("\x1c"));
    this.setGlobal(CONVFMT, ofText("%.6g"));
    this.setGlobal(OFMT, ofText("%.6g"));
    this.setGlobal(ARGC, ofNumber(operands.length + 1));
    this.globals[ARGV].elements.set("0", ofText("awk"));
    for (let i = 0; i < operands.length; i++) this.globals[ARGV].elements.set((i + 1).toString(), ofInput(operands[i]));
    const variables = environment();
    for (let i = 0; i < variables.length; i++) {
      const equals = variables[i].indexOf("=");
      this.globals[ENVIRON].elements.set(variables[i].substring(0, equals), ofInput(variables[i].substring(equals + 1)));
    }
  }

  // --- the whole ---

  run(): i32 {
    for (let i = 0; i < this.program.beginnings.length && this.leaving == GO_ON; i++) this.execute(this.program.beginnings[i]);
    if (this.program.rules.length + this.program.endings.length > 0) {
      while (this.leaving != EXIT && this.advance(null)) {
        for (let i = 0; i < this.program.rules.length && this.leaving == GO_ON; i++) this.apply(this.program.rules[i]);
        if (this.leaving == NEXT_FILE) this.closeFile();
        if (this.leaving != EXIT) this.leaving = GO_ON;
      }
      this.leaving = GO_ON;
      for (let i = 0; i < this.program.endings.length && this.leaving == GO_ON; i++) this.execute(this.program.endings[i]);
    }
    closeAll();
    return this.exitCode;
  }

  private apply(rule: Rule): void {
    const first = rule.first;
    const last = rule.last;
    if (!rule.isWithin && first !== null && !this.evaluate(first).isTrue) return;
    if (last !== null) rule.isWithin = !this.evaluate(last).isTrue;
    if (rule.body !== null) this.execute(rule.body!);
    else if (this.leaving == GO_ON) this.print(out, this.record.whole);
  }

  // --- input ---

  /** Takes the next record of the operands, or of standard input when they name no file. @returns whether there was one */
  private advance(target: Node | null): bool {
    while (this.input !== null || this.openNext()) {
      const text = nextRecord(this.input!, this.textOf(RS));
      if (text !== null) {
        this.count(NR);
        this.count(FNR);
        this.take(target, text);
        return true;
      }
      this.closeFile();
    }
    return false;
  }

  private count(slot: i32): void {
    this.setGlobal(slot, ofNumber(this.globals[slot].value.asNumber + 1));
  }

  private take(target: Node | null, text: string): void {
    if (target === null) this.record.set(text);
    else this.assign(target, ofInput(text));
  }

  private closeFile(): void {
    if (this.input !== null && closeInput(this.input!, this.textOf(FILENAME)) != 0) this.exitCode = 2;
    this.input = null;
  }

  private openNext(): bool {
    const operands = this.globals[ARGV].elements;
    while (++this.operand < <i32>this.globals[ARGC].value.asNumber) {
      const key = this.operand.toString();
      const name = operands.has(key) ? operands.get(key).asText("%.6g") : "";
      if (name == "" || this.assignText(name)) continue;
      this.input = openInput(name);
      this.hasRead = true;
      if (this.input !== null) {
        this.setGlobal(FILENAME, ofText(name));
        this.setGlobal(FNR, ofNumber(0));
        return true;
      }
      this.exitCode = 2;
    }
    if (this.hasRead) return false;
    this.hasRead = true;
    this.input = openInput("-");
    return true;
  }

  /** `NAME=TEXT`, as an operand or with -v. @returns whether it is that */
  assignText(text: string): bool {
    const equals = text.indexOf("=");
    if (equals < 1 || !isName(text.substring(0, equals))) return false;
    const slot = this.program.globals.indexOf(text.substring(0, equals));
    // Nobody asks for what the program does not name.
    if (slot >= 0) this.setGlobal(slot, ofInput(unescaped(text.substring(equals + 1))));
    return true;
  }

  private getline(node: Node): f64 {
    const from = node.right;
    if (from === null) return this.advance(node.left) ? 1 : 0;
    const isCommand = node.text == "|";
    const input = sourceOf(isCommand, this.textFrom(from));
    if (input === null) return -1;
    const text = nextRecord(input, this.textOf(RS));
    if (text === null) return input.hasFailed ? -1 : 0;
    if (isCommand) this.count(NR);
    this.take(node.left, text);
    return 1;
  }

  // --- variables ---

  textOf(slot: i32): string {
    return this.globals[slot].value.asText("%.6g");
  }

  setGlobal(slot: i32, value: Value): void {
    if (slot == NF) this.record.count = <i32>value.asNumber;
    else this.globals[slot].value = value;
  }

  private cell(slot: i32): Cell {
    return slot < 0 ? this.frame[-1 - slot] : this.globals[slot];
  }

  elementsOf(node: Node): Map<string, Value> {
    if (node.kind != VARIABLE) fail(node.line, "an array is needed");
    return this.cell(node.slot).elements;
  }

  private key(parts: Node[]): string {
    let key = this.textFrom(parts[0]);
    for (let i = 1; i < parts.length; i++) key += this.textOf(SUBSEP) + this.textFrom(parts[i]);
    return key;
  }

  /** The same place with its subscript evaluated, for what reads and then assigns it: `a[i++] += 1` counts once. */
  pinned(place: Node): Node {
    if (place.kind == VARIABLE) return place;
    if (place.kind != FIELD && place.kind != ELEMENT) fail(place.line, "a variable or a field is needed");
    const index = new Node(CONSTANT, place.line);
    index.value = place.kind == FIELD ? this.evaluate(place.left!) : ofText(this.key(place.parts));
    const pinned = new Node(place.kind, place.line);
    pinned.slot = place.slot;
    pinned.left = index;
    pinned.parts.push(index);
    return pinned;
  }

  assign(place: Node, value: Value): void {
    if (place.kind == FIELD) this.record.setField(this.fieldNumber(place), value);
    else if (place.kind == ELEMENT) this.cell(place.slot).elements.set(this.key(place.parts), value);
    else if (place.slot == NF) this.setGlobal(NF, value);
    else this.cell(place.slot).value = value;
  }

  private fieldNumber(node: Node): i32 {
    const number = <i32>this.numberFrom(node.left!);
    if (number < 0) fail(node.line, "there is no field " + number.toString());
    return number;
  }

  // --- expressions ---

  textFrom(node: Node): string {
    return this.evaluate(node).asText(this.textOf(CONVFMT));
  }

  numberFrom(node: Node): f64 {
    return this.evaluate(node).asNumber;
  }

  regexFrom(node: Node): Regex {
    return node.kind == REGEX ? node.regex! : dynamicRegex(this.textFrom(node));
  }

  evaluate(node: Node): Value {
    switch (node.kind) {
      case CONSTANT: return node.value!;
      case VARIABLE: return node.slot == NF ? ofNumber(this.record.count) : this.cell(node.slot).value;
      case FIELD: return this.record.field(this.fieldNumber(node));
      case ELEMENT: return this.element(node);
      case GROUPING: return node.parts.length == 1 ? this.evaluate(node.parts[0]) : ofText(this.key(node.parts));
      case REGEX: return ofTruth(node.regex!.matches(this.record.whole));
      case ASSIGNMENT: return this.assignment(node);
      case INCREMENT: {
        const place = this.pinned(node.left!);
        const former = this.numberFrom(place);
        const value = ofNumber(former + node.operator);
        this.assign(place, value);
        return node.isOther ? ofNumber(former) : value;
      }
      case ARITHMETIC: return ofNumber(this.calculate(node, this.numberFrom(node.left!), this.numberFrom(node.right!)));
      case COMPARISON: return ofTruth((this.compare(this.evaluate(node.left!), this.evaluate(node.right!)) & node.operator) != 0);
      case CONCATENATION: {
        const left = this.textFrom(node.left!);
        return ofText(left + this.textFrom(node.right!));
      }
      case AND: return ofTruth(this.evaluate(node.left!).isTrue && this.evaluate(node.right!).isTrue);
      case OR: return ofTruth(this.evaluate(node.left!).isTrue || this.evaluate(node.right!).isTrue);
      case NOT: return ofTruth(!this.evaluate(node.left!).isTrue);
      case MATCH: {
        const text = this.textFrom(node.left!);
        return ofTruth(this.regexFrom(node.right!).matches(text) != node.isOther);
      }
      case MEMBERSHIP: return ofTruth(this.cell(node.slot).elements.has(this.key(node.parts)));
      case CHOICE: return this.evaluate(this.evaluate(node.left!).isTrue ? node.right! : node.third!);
      case CALL: return this.call(node);
      case BUILTIN: return callBuiltin(this, node);
      default: return ofNumber(this.getline(node));
    }
  }

  /** Asking for an element makes it. */
  private element(node: Node): Value {
    const elements = this.cell(node.slot).elements;
    const key = this.key(node.parts);
    if (!elements.has(key)) elements.set(key, nothing);
    return elements.get(key);
  }

  private assignment(node: Node): Value {
    let value = this.evaluate(node.right!);
    // A function may have ended the program, or gone to the next record.
    if (this.leaving != GO_ON) return value;
    const place = node.operator == 0 ? node.left! : this.pinned(node.left!);
    if (node.operator != 0) value = ofNumber(this.calculate(node, this.numberFrom(place), value.asNumber));
    this.assign(place, value);
    return value;
  }

  private calculate(node: Node, left: f64, right: f64): f64 {
    switch (node.operator) {
      case 43: return left + right;
      case 45: return left - right;
      case 42: return left * right;
      case 94: return Math.pow(left, right);
      default: {
        if (right == 0) fail(node.line, "division by zero");
        return node.operator == 47 ? left / right : left % right;
      }
    }
  }

  private compare(left: Value, right: Value): i32 {
    if (left.isNumeric && right.isNumeric) {
      const a = left.asNumber;
      const b = right.asNumber;
      return a < b ? LESS : a > b ? GREATER : EQUAL;
    }
    const a = left.asText(this.textOf(CONVFMT));
    const b = right.asText(this.textOf(CONVFMT));
    return a < b ? LESS : a > b ? GREATER : EQUAL;
  }

  private call(node: Node): Value {
    if (!this.functions.has(node.text)) fail(node.line, "there is no function " + node.text);
    const called = this.functions.get(node.text);
    if (node.parts.length > called.parameters.length) fail(node.line, node.text + " takes no more than " + called.parameters.length.toString() + " arguments");
    const frame: Cell[] = [];
    for (let i = 0; i < called.parameters.length; i++) {
      const given = i < node.parts.length ? node.parts[i] : null;
      const isVariable = given !== null && given.kind == VARIABLE && given.slot != NF;
      frame.push(new Cell(isVariable ? this.cell(given!.slot) : null));
      if (given !== null && !isVariable) frame[i].value = this.evaluate(given);
    }
    const former = this.frame;
    this.frame = frame;
    this.returned = nothing;
    this.execute(called.body!);
    this.frame = former;
    if (this.leaving == RETURN) this.leaving = GO_ON;
    const value = this.returned;
    this.returned = nothing;
    return value;
  }

  // --- statements ---

  private execute(node: Node): void {
    if (this.leaving != GO_ON) return;
    switch (node.kind) {
      case BLOCK: {
        for (let i = 0; i < node.parts.length && this.leaving == GO_ON; i++) this.execute(node.parts[i]);
        return;
      }
      case EXPRESSION: {
        this.evaluate(node.left!);
        return;
      }
      case PRINT:
      case PRINTF: {
        this.write(node);
        return;
      }
      case IF: {
        if (this.evaluate(node.left!).isTrue) this.execute(node.right!);
        else if (node.third !== null) this.execute(node.third!);
        return;
      }
      case WHILE:
      case FOR:
      case DO: {
        this.loop(node);
        return;
      }
      case FOR_IN: {
        const elements = this.cell(node.slot).elements;
        const keys = elements.keys();
        for (let i = 0; i < keys.length; i++) {
          if (!elements.has(keys[i])) continue;
          this.assign(node.left!, ofInput(keys[i]));
          this.execute(node.right!);
          if (this.endsLoop()) return;
        }
        return;
      }
      case DELETE: {
        const elements = this.cell(node.slot).elements;
        if (node.parts.length == 0) elements.clear();
        else elements.delete(this.key(node.parts));
        return;
      }
      case EXIT: {
        if (node.left !== null) this.exitCode = <i32>this.numberFrom(node.left!) & 255;
        break;
      }
      case RETURN: {
        // What the expression calls returns, too.
        const value = node.left !== null ? this.evaluate(node.left!) : nothing;
        this.returned = value;
        break;
      }
      default: break;
    }
    if (this.leaving == GO_ON) this.leaving = node.kind;
  }

  private loop(node: Node): void {
    let isFirst = node.kind == DO;
    while (isFirst || node.left === null || this.evaluate(node.left!).isTrue) {
      isFirst = false;
      this.execute(node.right!);
      if (this.endsLoop()) return;
      if (node.third !== null) this.execute(node.third!);
    }
  }

  /** After a round of a loop. */
  private endsLoop(): bool {
    const how = this.leaving;
    if (how == BREAK || how == CONTINUE) this.leaving = GO_ON;
    return how != GO_ON && how != CONTINUE;
  }

  private print(to: Output, text: string): void {
    to.put(text);
    to.put(this.textOf(ORS));
  }

  private write(node: Node): void {
    let text = "";
    if (node.kind == PRINTF) {
      if (node.parts.length == 0) fail(node.line, "printf needs a format");
      text = this.format(node.parts);
    } else if (node.parts.length == 0) text = this.record.whole;
    else {
      for (let i = 0; i < node.parts.length; i++) text += (i > 0 ? this.textOf(OFS) : "") + this.evaluate(node.parts[i]).asText(this.textOf(OFMT));
    }
    if (this.leaving != GO_ON) return;
    const to = node.left === null ? out : targetOf(node.text, this.textFrom(node.left!));
    if (node.kind == PRINT) this.print(to, text);
    else to.put(text);
    if (to == warnings) to.flush();
  }

  /** `sprintf`. */
  format(parts: Node[]): string {
    const values: Value[] = [];
    for (let i = 1; i < parts.length; i++) values.push(this.evaluate(parts[i]));
    return formatted(this.textFrom(parts[0]), values, this.textOf(CONVFMT));
  }
}
