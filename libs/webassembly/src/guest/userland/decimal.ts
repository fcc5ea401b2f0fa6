// Floating-point numbers in decimal, exact to any number of digits and rounded half to even, as C prints them.

const LIMB: u64 = 1000000000;

/** The absolute value of a finite number, as 0.DIGITS times ten to the power of `point`. */
class Decimal {
  digits: string = "";
  point: i32 = 1;

  constructor(value: f64) {
    if (value != 0) this.expand(reinterpret<u64>(abs(value)));
  }

  private expand(bits: u64): void {
    const exponent = <i32>(bits >> 52);
    let mantissa = (bits & ((1 << 52) - 1)) | (exponent == 0 ? 0 : 1 << 52);
    const power = max(exponent, 1) - 1075 + <i32>ctz(mantissa);
    mantissa >>= ctz(mantissa);
    const limbs: u64[] = [mantissa % LIMB];
    if (mantissa >= LIMB) limbs.push(mantissa / LIMB);
    // Halving is multiplying by five and moving the point.
    for (let left = abs(power); left > 0; left--) {
      let carry: u64 = 0;
      for (let i = 0; i < limbs.length; i++) {
        carry += limbs[i] * (power < 0 ? 5 : 2);
        limbs[i] = carry % LIMB;
        carry /= LIMB;
      }
      if (carry > 0) limbs.push(carry);
    }
    this.digits = limbs.pop().toString();
    while (limbs.length > 0) this.digits += limbs.pop().toString().padStart(9, "0");
    this.point = this.digits.length + min(power, 0);
  }

  /** The first `count` digits, rounded; one more when that carries. */
  rounded(count: i32): string {
    const digits = this.digits;
    if (count >= digits.length) return digits.padEnd(count, "0");
    if (count < 0) return "";
    const rest = digits.substring(count);
    const half = "5".padEnd(rest.length, "0");
    if (rest < half || (rest == half && (count == 0 || digits.charCodeAt(count - 1) % 2 == 0))) return digits.substring(0, count);
    let at = count - 1;
    while (at >= 0 && digits.charAt(at) == "9") at--;
    const start = at < 0 ? "1" : digits.substring(0, at) + String.fromCharCode(digits.charCodeAt(at) + 1);
    return start + "0".repeat(count - 1 - at);
  }
}

function withPoint(value: f64, digits: string, decimals: i32): string {
  const sign = reinterpret<i64>(value) < 0 ? "-" : "";
  return sign + (decimals == 0 ? digits : digits.slice(0, -decimals) + "." + digits.slice(-decimals));
}

/** As `%f`. */
export function fixed(value: f64, decimals: i32): string {
  if (isNaN(value)) return "nan";
  if (!isFinite(value)) return value < 0 ? "-inf" : "inf";
  const decimal = new Decimal(value);
  return withPoint(value, decimal.rounded(decimal.point + decimals).padStart(decimals + 1, "0"), decimals);
}

/** As `%e`, of a finite number. */
export function exponential(value: f64, decimals: i32): string {
  const decimal = new Decimal(value);
  const digits = decimal.rounded(decimals + 1);
  const power = decimal.point + digits.length - decimals - 2;
  return withPoint(value, digits.substring(0, decimals + 1), decimals) + (power < 0 ? "e-" : "e+") + abs(power).toString().padStart(2, "0");
}
