//! Limits the cost of one evaluation, since the library has no limit.
//!
//! Each value that an expression reads or computes costs about its size in bytes. That bounds both
//! time and memory. `instrument` inserts the calls of [`charge`] and [`charge_operand`].

use std::{cell::RefCell, collections::BTreeMap, panic::resume_unwind};

use cel::{
    ExecutionError,
    common::{
        types::{CelBytes, CelList, CelMap, CelOptional, CelString, CelUInt},
        value::{CowVal, Val},
    },
};

/// Enough to read the largest object of the hub several times.
pub(crate) const LIMIT: usize = 16 << 20;
/// The cost of a value without its content.
const PER_VALUE: usize = 32;

/// Unwinds an evaluation. An error would not end it, since `||` and `exists` ignore errors.
pub(crate) struct Exhausted;

#[derive(Default)]
struct Budget {
    spent: usize,
    /// The last size of each operand, by the id of its call and its position.
    operands: BTreeMap<(u64, u64), usize>,
}

thread_local! {
    /// The library's overloads are plain functions without a context.
    static BUDGET: RefCell<Budget> = RefCell::default();
}

/// Returns the cost since the last call.
pub(crate) fn reset() -> usize {
    BUDGET.take().spent
}

pub(crate) fn spend(cost: usize) {
    let spent = BUDGET.with_borrow_mut(|budget| {
        budget.spent = budget.spent.saturating_add(cost);
        budget.spent
    });
    if spent > LIMIT {
        resume_unwind(Box::new(Exhausted));
    }
}

/// `@charge(value)` returns the value.
pub(crate) fn charge<'b, 'v>(
    mut args: Vec<CowVal<'b, 'v>>,
) -> Result<CowVal<'b, 'v>, ExecutionError> {
    let value = args.pop().ok_or(ExecutionError::MissingArgumentOrTarget)?;
    spend(size(value.as_ref()));
    Ok(value)
}

/// `@operand(call, position, value)` returns the value. The call, such as `replace`, costs the
/// product of its operands' sizes, which has to be paid before it runs.
pub(crate) fn charge_operand<'b, 'v>(
    mut args: Vec<CowVal<'b, 'v>>,
) -> Result<CowVal<'b, 'v>, ExecutionError> {
    let value = args.pop().ok_or(ExecutionError::MissingArgumentOrTarget)?;
    let number = |at: usize| args[at].downcast_ref::<CelUInt>().map_or(0, |it| *it.inner());
    let call = number(0);
    let position = number(1);
    let own = size(value.as_ref()) - PER_VALUE;
    let largest_other = BUDGET.with_borrow_mut(|budget| {
        budget.operands.insert((call, position), own);
        let all = budget.operands.range((call, 0)..=(call, u64::MAX));
        all.filter(|((_, other), _)| *other != position).map(|(_, size)| *size).max()
    });
    spend(own.saturating_mul(largest_other.unwrap_or(0)));
    Ok(value)
}

pub(crate) fn size(value: &dyn Val) -> usize {
    let content = if let Some(text) = value.downcast_ref::<CelString>() {
        text.inner().len()
    } else if let Some(map) = value.downcast_ref::<CelMap>() {
        map.inner().iter().map(|(key, value)| size(key.inner()) + size(value.as_ref())).sum()
    } else if let Some(list) = value.downcast_ref::<CelList>() {
        list.inner().iter().map(|it| size(it.as_ref())).sum()
    } else if let Some(optional) = value.downcast_ref::<CelOptional>() {
        optional.inner().map_or(0, size)
    } else {
        value.downcast_ref::<CelBytes>().map_or(0, |it| it.inner().len())
    };
    PER_VALUE + content
}
