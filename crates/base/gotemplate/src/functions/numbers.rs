//! Sprig's functions for integers. They accept any value, and wrap around as Go's `int64` does.

use std::num::IntErrorKind;

use super::{Call, Function, fixed, variadic};
use crate::error::{Error, Result};
use crate::number::parse_int;
use crate::value::{Element, Value};

/// Go's conversion of a larger float to an integer depends on the processor.
const MAX_FLOAT: f64 = 9.2e18;

pub const FUNCTIONS: &[Function] = &[
    fixed(&["int"], 1, |call| to_int(call.value(0)).map(Value::Int)),
    fixed(&["int64"], 1, |call| to_int(call.value(0)).map(Value::Int64)),
    fixed(&["float64"], 1, |call| to_float(call.value(0)).map(Value::Float)),
    fixed(&["floor"], 1, |call| Ok(Value::Float(to_float(call.value(0))?.floor()))),
    fixed(&["ceil"], 1, |call| Ok(Value::Float(to_float(call.value(0))?.ceil()))),
    fixed(&["atoi"], 1, atoi),
    fixed(&["add1"], 1, |call| Ok(Value::Int64(to_int(call.value(0))?.wrapping_add(1)))),
    variadic(&["add"], 0, |call| fold(call, i64::wrapping_add)),
    fixed(&["sub"], 2, |call| fold(call, i64::wrapping_sub)),
    variadic(&["mul"], 1, |call| fold(call, i64::wrapping_mul)),
    fixed(&["div"], 2, |call| divide(call, i64::wrapping_div)),
    fixed(&["mod"], 2, |call| divide(call, i64::wrapping_rem)),
    variadic(&["max", "biggest"], 1, |call| fold(call, i64::max)),
    variadic(&["min"], 1, |call| fold(call, i64::min)),
    fixed(&["until"], 1, |call| sequence(call, 0, call.int(0)?, call.int(0)?.signum())),
    fixed(&["untilStep"], 3, |call| sequence(call, call.int(0)?, call.int(1)?, call.int(2)?)),
];

/// Converts as Sprig does: a value that is no number gives 0, and `"010"` is octal.
pub fn to_int(value: &Value) -> Result<i64> {
    Ok(match value {
        Value::Int(number) | Value::Int64(number) => *number,
        Value::Bool(truth) => (*truth).into(),
        #[expect(clippy::cast_possible_truncation, reason = "Go drops the fraction too")]
        Value::Float(number) if number.abs() < MAX_FLOAT => *number as i64,
        Value::Float(_) => return Err(Error::new("the number is too large for an integer")),
        Value::Text(text) => {
            let whole = text.trim_end_matches('0').strip_suffix('.');
            parse_int(whole.filter(|_| text.ends_with('0')).unwrap_or(text)).unwrap_or(0)
        }
        _ => 0,
    })
}

fn to_float(value: &Value) -> Result<f64> {
    match value {
        Value::Float(number) => Ok(*number),
        Value::Text(text) => {
            let number = text.parse().unwrap_or(0.0_f64);
            // Go also reads underscores, hexadecimal floats, infinity and NaN.
            if !number.is_finite() || text.contains('_') || text.to_lowercase().contains("0x") {
                return Err(Error::unsupported(format!("the number {text:?}")));
            }
            Ok(number)
        }
        #[expect(clippy::cast_precision_loss, reason = "Go rounds in the same way")]
        _ => Ok(to_int(value)? as f64),
    }
}

fn atoi(call: &Call) -> Result<Value> {
    match call.string(0)?.parse::<i64>().map_err(|it| *it.kind()) {
        Err(IntErrorKind::PosOverflow | IntErrorKind::NegOverflow) => {
            Err(Error::new("the number is too large for an integer"))
        }
        number => Ok(Value::Int(number.unwrap_or(0))),
    }
}

fn fold(call: &Call, combine: fn(i64, i64) -> i64) -> Result<Value> {
    let mut result = to_int(call.value(0))?;
    for value in call.rest(1) {
        result = combine(result, to_int(value)?);
    }
    Ok(Value::Int64(result))
}

fn divide(call: &Call, combine: fn(i64, i64) -> i64) -> Result<Value> {
    if to_int(call.value(1))? == 0 {
        return Err(Error::new("division by zero"));
    }
    fold(call, combine)
}

/// The list is empty if the step leads away from `stop`.
fn sequence(call: &Call, start: i64, stop: i64, step: i64) -> Result<Value> {
    let numbers = std::iter::successors(Some(start), |it| Some(it.wrapping_add(step)));
    let numbers = numbers.take_while(|it| step != 0 && stop.cmp(it) == step.cmp(&0));
    call.heap.list_of(Element::Int, numbers.map(Value::Int))
}
