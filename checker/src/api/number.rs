//! DynamoDB's numbers: exact decimals of at most 38 significant digits, which fit in 128 bits.

use std::cmp::Ordering;
use std::fmt;

const DIGITS_MAX: u32 = 38;

/// The range of exponents that DynamoDB accepts, for a number in scientific notation (`d.ddd × 10^exponent`).
const MAGNITUDES: std::ops::RangeInclusive<i64> = -130..=125;

/// `digits × 10^exponent`, without trailing zeros in `digits`. Equal numbers have equal fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Number {
    digits: i128,
    exponent: i64,
}

impl Number {
    /// Parses a decimal with an optional sign and exponent. None if `text` is malformed, or DynamoDB cannot store the number.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (mantissa, exponent) = match text.split_once(['e', 'E']) {
            Some((mantissa, exponent)) => (mantissa, i64::from(exponent.parse::<i32>().ok()?)),
            None => (text, 0),
        };
        let unsigned = mantissa.strip_prefix(['-', '+']).unwrap_or(mantissa);
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        if whole.is_empty() && fraction.is_empty() {
            return None;
        }
        // Count zeros, and multiply them in only when another digit follows. Trailing zeros could overflow `digits`.
        let (mut digits, mut zeros) = (0_i128, 0_u32);
        for byte in whole.bytes().chain(fraction.bytes()) {
            match byte {
                b'0' if digits == 0 => {}
                b'0' => zeros += 1,
                b'1'..=b'9' => {
                    digits = shifted(digits, i64::from(zeros) + 1)?.checked_add((byte - b'0').into())?;
                    zeros = 0;
                }
                _ => return None,
            }
        }
        let exponent = exponent + i64::from(zeros) - i64::try_from(fraction.len()).ok()?;
        Self::new(if mantissa.starts_with('-') { -digits } else { digits }, exponent)
    }

    fn new(mut digits: i128, mut exponent: i64) -> Option<Self> {
        if digits == 0 {
            return Some(Self { digits, exponent: 0 });
        }
        while digits % 10 == 0 {
            (digits, exponent) = (digits / 10, exponent + 1);
        }
        let number = Self { digits, exponent };
        (number.precision() <= DIGITS_MAX && MAGNITUDES.contains(&number.magnitude())).then_some(number)
    }

    /// The number of significant digits.
    pub(super) fn precision(self) -> u32 {
        self.digits.unsigned_abs().checked_ilog10().map_or(0, |log| log + 1)
    }

    fn magnitude(self) -> i64 {
        self.exponent + i64::from(self.precision()) - 1
    }

    pub(super) fn negated(self) -> Self {
        Self { digits: -self.digits, ..self }
    }

    /// The exact sum, if DynamoDB can store it.
    pub(super) fn plus(self, other: Self) -> Option<Self> {
        if self.digits == 0 || other.digits == 0 {
            return Some(if self.digits == 0 { other } else { self });
        }
        let (high, low) = if self.exponent >= other.exponent { (self, other) } else { (other, self) };
        // A `u128` holds 3.4 × 10^38. If aligning or adding overflows it, the sum has more than 38 digits anyway.
        let scale = 10_u128.checked_pow(u32::try_from(high.exponent - low.exponent).ok()?)?;
        let (large, small) = (high.digits.unsigned_abs().checked_mul(scale)?, low.digits.unsigned_abs());
        let (mut sum, sign) = if high.digits.signum() == low.digits.signum() {
            (large.checked_add(small)?, high.digits.signum())
        } else {
            (large.abs_diff(small), if large > small { high.digits.signum() } else { low.digits.signum() })
        };
        let mut exponent = low.exponent;
        if sum % 10 == 0 {
            (sum, exponent) = (sum / 10, exponent + 1);
        }
        Self::new(sign * i128::try_from(sum).ok()?, exponent)
    }
}

fn shifted(digits: i128, power: i64) -> Option<i128> {
    digits.checked_mul(10_i128.checked_pow(u32::try_from(power).ok()?)?)
}

impl Ord for Number {
    fn cmp(&self, other: &Self) -> Ordering {
        let size = |number: &Self| {
            let padded = shifted(number.digits.abs(), (DIGITS_MAX - number.precision()).into());
            (number.magnitude(), padded)
        };
        self.digits.signum().cmp(&other.digits.signum()).then_with(|| {
            if self.digits < 0 { size(other).cmp(&size(self)) } else { size(self).cmp(&size(other)) }
        })
    }
}

impl PartialOrd for Number {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Formats the number as a plain decimal without an exponent, as DynamoDB returns it.
impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = usize::try_from(self.exponent.unsigned_abs()).map_err(|_| fmt::Error)?;
        if self.exponent >= 0 {
            return write!(f, "{}{:0<width$}", self.digits, "");
        }
        let padded = format!("{:0>1$}", self.digits.unsigned_abs(), width + 1);
        let (whole, fraction) = padded.split_at(padded.len() - width);
        write!(f, "{}{whole}.{fraction}", if self.digits < 0 { "-" } else { "" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn number(text: &str) -> Number {
        Number::parse(text).unwrap()
    }

    #[test]
    fn equal_numbers_have_one_spelling() {
        for (spelling, plain) in
            [("1.0", "1"), ("10E-1", "1"), ("007", "7"), ("-0.0", "0"), ("1e2", "100"), ("-.050", "-0.05")]
        {
            assert_eq!(number(spelling).to_string(), plain);
        }
        assert_eq!(number("1E125").to_string().len(), 126);
        for invalid in ["", ".", "a", "1e", "--1", " 1", "NaN", "1E126", "1E-131", &"1".repeat(39)] {
            assert_eq!(Number::parse(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn sums_are_exact_or_rejected() {
        let sum = |a: &str, b: &str| number(a).plus(number(b));
        let nines = "9".repeat(38);
        assert_eq!(sum("0.3", "-0.1"), Some(number("0.2")));
        assert_eq!(sum("1E38", "-1"), Some(number(&nines)));
        assert_eq!(sum(&nines, "1"), Some(number("1E38")));
        let almost = format!("{}5", "9".repeat(37));
        assert_eq!(sum(&almost, &almost), Some(number(&format!("1{}0", "9".repeat(37)))));
        assert_eq!(sum("5", "-5"), Some(number("0")));
        for (a, b) in [(nines.as_str(), "2"), ("1E100", "1"), ("9E125", "9E125")] {
            assert_eq!(sum(a, b), None, "{a} + {b}");
        }
    }

    #[test]
    fn the_order_is_numeric() {
        let ascending = ["-1E100", "-10", "-9.5", "-1E-130", "0", "0.001", "2", "10", "10.5"].map(number);
        assert!(ascending.is_sorted_by(|a, b| a < b));
    }
}
