//! Turns the syntax of Kubernetes into that which the interpreter has: escaped names of fields, macros
//! with two variables, and the calls of `library`.

use std::{collections::BTreeSet, mem};

use cel::{
    IdedExpr,
    common::ast::{CallExpr, EntryExpr, Expr, LiteralValue},
};

use super::library;
use crate::Error;

const ESCAPES: [(&str, &str); 4] =
    [("__dot__", "."), ("__dash__", "-"), ("__slash__", "/"), ("__underscores__", "__")];
const KEYWORDS: &str = "true false null in as break const continue else for function if import let loop package \
                        namespace return var void while";

/// Also collects the chains of selections that start at a name.
pub(super) fn rewrite(node: &mut IdedExpr, paths: &mut BTreeSet<Vec<String>>) -> Result<(), Error> {
    children(node).into_iter().try_for_each(|it| rewrite(it, paths))?;
    match &mut node.expr {
        // Each entry of `variables` is a variable of its own, and always exists.
        Expr::Select(it) if it.test && is_variables(&it.operand) => {
            node.expr = Expr::Literal(LiteralValue::Boolean(true.into()));
        }
        Expr::Call(call)
            if call.func_name == "_?._" && call.args.first().is_some_and(is_variables) =>
        {
            if let Some(Expr::Literal(LiteralValue::String(name))) =
                call.args.last().map(|it| &it.expr)
            {
                let source = format!("optional.of(variables.{})", name.inner());
                *node = crate::syntax_tree(&library::environment(), &source)?;
            }
        }
        Expr::Comprehension(it) => paths.retain(|path| path[0] != it.iter_var),
        Expr::Select(it) => it.field = unescaped(&it.field),
        Expr::Call(call) => {
            if let ("_?._", Some(Expr::Literal(LiteralValue::String(name)))) =
                (call.func_name.as_str(), call.args.last_mut().map(|it| &mut it.expr))
            {
                *name = unescaped(name.inner()).into();
            }
            match with_two_variables(call)? {
                Some(expanded) => *node = expanded,
                None => call_library(call),
            }
        }
        _ => {}
    }
    paths.extend(path(node));
    Ok(())
}

fn is_variables(node: &IdedExpr) -> bool {
    matches!(&node.expr, Expr::Ident(name) if name == "variables")
}

fn path(node: &IdedExpr) -> Option<Vec<String>> {
    match &node.expr {
        Expr::Ident(name) => Some(vec![name.clone()]),
        Expr::Select(it) => Some([path(&it.operand)?, vec![it.field.clone()]].concat()),
        _ => None,
    }
}

fn unescaped(field: &str) -> String {
    let inner = field.strip_prefix("__").and_then(|it| it.strip_suffix("__"));
    match inner.filter(|word| KEYWORDS.split(' ').any(|it| it == *word)) {
        Some(keyword) => keyword.to_owned(),
        None => ESCAPES.iter().fold(field.to_owned(), |name, (from, to)| name.replace(from, to)),
    }
}

/// Makes `a.f(b)` the call `@kubernetes("f", a, b)`.
fn call_library(call: &mut CallExpr) {
    let qualified = match call.target.as_deref().map(|it| &it.expr) {
        Some(Expr::Ident(namespace)) => format!("{namespace}.{}", call.func_name),
        _ => String::new(),
    };
    let name = if library::has(&qualified) {
        call.target = None;
        qualified
    } else if library::has(&call.func_name) {
        mem::take(&mut call.func_name)
    } else {
        return;
    };
    let name = IdedExpr { id: 0, expr: Expr::Literal(LiteralValue::String(name.into())) };
    call.args.splice(0..0, [name].into_iter().chain(call.target.take().map(|it| *it)));
    library::CALL.clone_into(&mut call.func_name);
}

/// Expands a macro such as `all(index, value, test)` into one over pairs.
fn with_two_variables(call: &mut CallExpr) -> Result<Option<IdedExpr>, Error> {
    let names: Vec<_> = call.args.iter().map(|it| &it.expr).collect();
    let (Some(_), [Expr::Ident(key), Expr::Ident(value), rest @ ..]) = (&call.target, &names[..])
    else {
        return Ok(None);
    };
    let bound = |hole: usize| {
        format!("[pair__[0]].map({key}, [pair__[1]].map({value}, hole__{hole})[0])[0]")
    };
    let first = bound(1);
    let last = bound(rest.len());
    let filter = if rest.len() == 2 { format!("{first}, ") } else { String::new() };
    let map = |item: &str| format!("pairs__(hole__0).map(pair__, {filter}{item})");
    let source = match (call.func_name.as_str(), rest.len()) {
        (name @ ("all" | "exists" | "existsOne" | "exists_one"), 1) => {
            format!("pairs__(hole__0).{name}(pair__, {first})")
        }
        ("transformList", 1 | 2) => map(&last),
        ("transformMap", 1 | 2) => format!("merged__({})", map(&format!("{{pair__[0]: {last}}}"))),
        ("transformMapEntry", 1 | 2) => format!("merged__({})", map(&last)),
        _ => return Ok(None),
    };
    let mut tree = crate::syntax_tree(&library::environment(), &source)?;
    rewrite(&mut tree, &mut BTreeSet::new())?;
    let target = call.target.take().map(|it| *it);
    fill(&mut tree, &mut target.into_iter().chain(call.args.drain(2..)).collect::<Vec<_>>());
    Ok(Some(tree))
}

fn fill(node: &mut IdedExpr, holes: &mut [IdedExpr]) {
    if let Expr::Ident(name) = &node.expr
        && let Some(hole) =
            name.strip_prefix("hole__").and_then(|it| holes.get_mut(it.parse::<usize>().ok()?))
    {
        *node = mem::take(hole);
        return;
    }
    for child in children(node) {
        fill(child, holes);
    }
}

fn children(node: &mut IdedExpr) -> Vec<&mut IdedExpr> {
    match &mut node.expr {
        Expr::Select(it) => vec![&mut it.operand],
        Expr::Call(it) => it.target.as_deref_mut().into_iter().chain(&mut it.args).collect(),
        Expr::List(it) => it.elements.iter_mut().collect(),
        Expr::Comprehension(it) => {
            vec![&mut it.iter_range, &mut it.accu_init, &mut it.loop_step, &mut it.result]
        }
        Expr::Map(it) => {
            let entries = it.entries.iter_mut().filter_map(|entry| match &mut entry.expr {
                EntryExpr::MapEntry(entry) => Some([&mut entry.key, &mut entry.value]),
                EntryExpr::StructField(_) => None,
            });
            entries.flatten().collect()
        }
        Expr::Ident(_) | Expr::Literal(_) | Expr::Struct(_) | Expr::Unspecified => Vec::new(),
    }
}
