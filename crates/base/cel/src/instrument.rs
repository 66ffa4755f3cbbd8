//! Checks the depth of a syntax tree, and wraps its nodes in the calls that charge the `budget`.

use std::{collections::BTreeSet, mem};

use cel::{
    IdedExpr,
    common::ast::{CallExpr, ComprehensionExpr, EntryExpr, Expr, LiteralValue},
};

use crate::{Error, functions};

/// The interpreter recurses on the caller's stack.
const MAX_DEPTH: usize = 48;
/// The variable in which `all`, `map` and the other macros collect their result.
const ACCUMULATOR: &str = "@result";
/// The library's functions whose time or result grows with the product of their operands' sizes.
const QUADRATIC: [&str; 4] = ["indexOf", "lastIndexOf", "replace", "join"];

/// A function's name, and whether it is called on a value.
pub(crate) type Call = (String, bool);

/// Returns the names that the expression uses and does not bind, and the functions that it calls.
pub(crate) fn instrument(tree: &mut IdedExpr) -> Result<(BTreeSet<String>, BTreeSet<Call>), Error> {
    let mut walk = Walk::default();
    walk.charged(tree, 0)?;
    Ok((walk.free, walk.calls))
}

#[derive(Default)]
struct Walk {
    bound: Vec<String>,
    free: BTreeSet<String>,
    calls: BTreeSet<Call>,
}

impl Walk {
    fn charged(&mut self, node: &mut IdedExpr, depth: usize) -> Result<(), Error> {
        self.children(node, depth)?;
        if !accumulates(node) {
            wrap(node, functions::CHARGE, []);
        }
        Ok(())
    }

    fn children(&mut self, node: &mut IdedExpr, depth: usize) -> Result<(), Error> {
        if depth > MAX_DEPTH {
            return Err(too_deep());
        }
        let depth = depth + 1;
        let is_step = accumulates(node);
        match &mut node.expr {
            Expr::Ident(name) => {
                if !self.bound.contains(name) {
                    self.free.insert(name.trim_start_matches('.').to_owned());
                }
                Ok(())
            }
            Expr::Literal(_) => Ok(()),
            // `a.b.c` costs the size of `c` only.
            Expr::Select(it) if matches!(it.operand.expr, Expr::Ident(_) | Expr::Select(_)) => {
                self.children(&mut it.operand, depth)
            }
            Expr::Select(it) => self.charged(&mut it.operand, depth),
            Expr::Call(call) if is_step => {
                call.args.iter_mut().try_for_each(|argument| match argument.expr {
                    Expr::List(_) => self.children(argument, depth),
                    _ => self.charged(argument, depth),
                })
            }
            Expr::Call(call) => self.call(call, node.id, depth),
            Expr::Comprehension(it) => self.comprehension(it, depth),
            Expr::List(it) => it.elements.iter_mut().try_for_each(|it| self.charged(it, depth)),
            Expr::Map(it) => it.entries.iter_mut().try_for_each(|entry| match &mut entry.expr {
                EntryExpr::MapEntry(entry) => {
                    self.charged(&mut entry.key, depth)?;
                    self.charged(&mut entry.value, depth)
                }
                EntryExpr::StructField(_) => Err(no_messages()),
            }),
            Expr::Struct(_) | Expr::Unspecified => Err(no_messages()),
        }
    }

    fn call(&mut self, call: &mut CallExpr, id: u64, depth: usize) -> Result<(), Error> {
        let is_quadratic = QUADRATIC.contains(&call.func_name.as_str());
        // The library finds `sets.contains` by the plain name in front of the dot.
        let is_namespace = |it: &IdedExpr| matches!(&it.expr, Expr::Ident(name) if functions::is_in_namespace(name, &call.func_name));
        let is_operator = !call.func_name.starts_with(char::is_alphabetic);
        if !is_operator && !call.target.as_deref().is_some_and(is_namespace) {
            self.calls.insert((call.func_name.clone(), call.target.is_some()));
        }
        let target = call.target.as_deref_mut().filter(|it| !is_namespace(it));
        for (position, operand) in (0..).zip(target.into_iter().chain(&mut call.args)) {
            self.charged(operand, depth)?;
            if is_quadratic {
                wrap(operand, functions::CHARGE_OPERAND, [id, position]);
            }
        }
        Ok(())
    }

    fn comprehension(
        &mut self,
        comprehension: &mut ComprehensionExpr,
        depth: usize,
    ) -> Result<(), Error> {
        self.charged(&mut comprehension.iter_range, depth)?;
        self.charged(&mut comprehension.accu_init, depth)?;
        let outside = self.bound.len();
        self.bound.extend([comprehension.iter_var.clone(), comprehension.accu_var.clone()]);
        self.charged(&mut comprehension.loop_step, depth)?;
        self.charged(&mut comprehension.result, depth)?;
        self.bound.truncate(outside);
        Ok(())
    }
}

/// Whether a node is a macro's own step, such as `@result + [x]`. The library recognizes these by
/// their shape, so they stay as they are.
fn accumulates(node: &IdedExpr) -> bool {
    let is_accumulator = |it: &IdedExpr| matches!(&it.expr, Expr::Ident(it) if it == ACCUMULATOR);
    is_accumulator(node)
        || matches!(&node.expr, Expr::Call(it) if it.args.iter().any(is_accumulator))
}

/// Replaces a node by `function(numbers..., node)`.
fn wrap<const N: usize>(node: &mut IdedExpr, function: &str, numbers: [u64; N]) {
    let id = node.id;
    let numbers =
        numbers.map(|it| IdedExpr { id, expr: Expr::Literal(LiteralValue::UInt(it.into())) });
    let args = numbers.into_iter().chain([mem::take(node)]).collect();
    let call = CallExpr { func_name: function.to_owned(), target: None, args };
    *node = IdedExpr { id, expr: Expr::Call(call) };
}

pub(crate) fn too_deep() -> Error {
    Error::Invalid(format!("it has more than {MAX_DEPTH} levels"))
}

fn no_messages() -> Error {
    Error::Invalid("it creates a protobuf message".to_owned())
}
