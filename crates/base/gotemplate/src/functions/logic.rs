//! Sprig's functions for defaults, conditions and types.

use super::{Call, Function, fixed, variadic};
use crate::error::{Error, Result};
use crate::value::Value;

pub const FUNCTIONS: &[Function] = &[
    variadic(&["default"], 1, |call| Ok(call.value(call.value(1).is_true().into()).clone())),
    fixed(&["empty"], 1, |call| Ok((!call.value(0).is_true()).into())),
    variadic(&["coalesce"], 0, coalesce),
    variadic(&["all"], 0, |call| Ok(call.arguments.iter().all(Value::is_true).into())),
    variadic(&["any"], 0, |call| Ok(call.arguments.iter().any(Value::is_true).into())),
    fixed(&["ternary"], 3, |call| Ok(call.value(usize::from(!call.bool(2)?)).clone())),
    fixed(&["fail"], 1, |call| Err(Error::new(call.string(0)?))),
    fixed(&["kindOf"], 1, |call| Ok(call.value(0).kind().into())),
    fixed(&["kindIs"], 2, |call| Ok((call.string(0)? == call.value(1).kind()).into())),
    fixed(&["typeOf"], 1, |call| Ok(call.value(0).type_name().into())),
    fixed(&["typeIs"], 2, |call| Ok((call.string(0)? == call.value(1).type_name()).into())),
    fixed(&["deepEqual"], 2, deep_equal),
];

#[expect(clippy::unnecessary_wraps, reason = "the table needs this signature")]
fn coalesce(call: &Call) -> Result<Value> {
    Ok(call.arguments.iter().find(|it| it.is_true()).cloned().unwrap_or(Value::Nil))
}

fn deep_equal(call: &Call) -> Result<Value> {
    call.heap.visit(call.value(0))?;
    Ok(call.value(0).equals(call.value(1)).into())
}
