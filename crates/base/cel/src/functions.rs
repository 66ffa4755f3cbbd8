//! The functions of an expression: the library's, and those of Flux that it lacks.

use std::sync::{Arc, LazyLock};

use cel::{
    Context, DeclarationError, Env, ExecutionError, IdedExpr,
    common::{
        ast::{CallExpr, Expr, LiteralValue},
        functions::Function,
        types::{
            CelBool, CelList, CelOptional, CelString, DYN_TYPE, LIST_TYPE, STRING_TYPE, UINT_TYPE,
        },
        value::{CowVal, Val},
    },
    extensions,
};
use regex::bytes::{Regex, RegexBuilder};

use crate::budget;

/// No expression can spell these two names.
pub(crate) const CHARGE: &str = "@charge";
pub(crate) const CHARGE_OPERAND: &str = "@operand";

const NAMESPACES: [(&str, &[&str]); 4] = [
    ("base64", &["decode", "encode"]),
    ("optional", &["none", "of", "ofNonZeroValue"]),
    ("sets", &["contains", "equivalent", "intersects"]),
    ("strings", &["quote"]),
];

/// The sizes in bytes that a compiled regular expression is tried with.
const REGEX_SIZES: [usize; 3] = [4 << 10, 64 << 10, 1 << 20];
/// A match takes a step for each byte of the text and about this many bytes of the expression.
const REGEX_BYTES_PER_STEP: usize = 128;

pub(crate) type Args<'b, 'v> = Vec<CowVal<'b, 'v>>;
pub(crate) type Returned<'b, 'v> = Result<CowVal<'b, 'v>, ExecutionError>;

pub(crate) fn environment() -> Arc<Env> {
    static SHARED: LazyLock<Arc<Env>> =
        LazyLock::new(|| Arc::new(declare().expect("each overload is declared once")));
    Arc::clone(&SHARED)
}

pub(crate) fn is_in_namespace(namespace: &str, function: &str) -> bool {
    NAMESPACES.iter().any(|(own, functions)| *own == namespace && functions.contains(&function))
}

/// Whether a name is that of a type, or the start of one such as `google.protobuf.Duration`.
pub(crate) fn is_built_in(name: &str) -> bool {
    name == "google" || environment().types().find_type(name).is_some()
}

/// The library lists no functions, so this calls one without arguments.
pub(crate) fn exists(environment: Arc<Env>, name: &str, is_method: bool) -> bool {
    let null = || Box::new(IdedExpr { id: 0, expr: Expr::Literal(LiteralValue::Null) });
    let call = CallExpr { func_name: name.to_owned(), target: is_method.then(null), args: vec![] };
    let call = IdedExpr { id: 0, expr: Expr::Call(call) };
    let result = Context::with_env(environment).resolve(&call);
    !matches!(result, Err(ExecutionError::UndeclaredReference(_)))
}

pub(crate) fn declare() -> Result<Env, DeclarationError> {
    let mut env = Env::stdlib();
    env.add_extension(extensions::strings)?;
    env.add_extension(extensions::encoders)?;
    env.add_overload(CHARGE, CHARGE, vec![DYN_TYPE], budget::charge)?;
    let operand = vec![UINT_TYPE, UINT_TYPE, DYN_TYPE];
    env.add_overload(CHARGE_OPERAND, CHARGE_OPERAND, operand, budget::charge_operand)?;
    env.add_overload("matches", "matches", vec![STRING_TYPE, STRING_TYPE], matches)?;
    env.add_member_overload("matches", "string.matches", STRING_TYPE, vec![STRING_TYPE], matches)?;
    env.add_member_overload("first", "list.first", LIST_TYPE, vec![], |args| {
        Ok(optional(list(&args[0]).first()))
    })?;
    env.add_member_overload("last", "list.last", LIST_TYPE, vec![], |args| {
        Ok(optional(list(&args[0]).last()))
    })?;
    let sets: [(&str, Function); 3] = [
        ("sets.contains", |lists| Ok(boolean(found(&lists[1], &lists[0]).all(|it| it)))),
        ("sets.intersects", |lists| Ok(boolean(found(&lists[1], &lists[0]).any(|it| it)))),
        ("sets.equivalent", |lists| {
            Ok(boolean(found(&lists[0], &lists[1]).chain(found(&lists[1], &lists[0])).all(|it| it)))
        }),
    ];
    for (name, function) in sets {
        env.add_overload(name, name, vec![LIST_TYPE, LIST_TYPE], function)?;
    }
    Ok(env)
}

pub(crate) fn list<'a, 'v>(value: &'a CowVal<'_, 'v>) -> &'a [Box<dyn Val + 'v>] {
    value.downcast_ref::<CelList>().map_or(&[], CelList::inner)
}

pub(crate) fn boolean<'b, 'v>(holds: bool) -> CowVal<'b, 'v> {
    CowVal::owned(CelBool::from(holds))
}

#[expect(clippy::borrowed_box, reason = "an item of the library's lists")]
fn optional<'b, 'v>(item: Option<&Box<dyn Val + 'v>>) -> CowVal<'b, 'v> {
    CowVal::owned(item.map_or_else(CelOptional::none, |it| CelOptional::of(it.clone_as_boxed())))
}

/// For each of `items`, whether `within` has it.
fn found(items: &CowVal<'_, '_>, within: &CowVal<'_, '_>) -> std::vec::IntoIter<bool> {
    budget::spend(list(items).len().saturating_mul(budget::size(within.as_ref())));
    let has = |item: &dyn Val| list(within).iter().any(|it| it.equals(item));
    list(items).iter().map(|it| has(it.as_ref())).collect::<Vec<_>>().into_iter()
}

/// Replaces the library's `matches`, whose regular expressions have no limit.
#[expect(clippy::needless_pass_by_value, reason = "the signature of an overload")]
fn matches<'b, 'v>(args: Args<'b, 'v>) -> Returned<'b, 'v> {
    let string = |at: usize| args[at].downcast_ref::<CelString>().map_or("", CelString::inner);
    let regex = regex_for(string(0), string(1));
    let invalid = || ExecutionError::function_error("matches", "invalid regular expression");
    Ok(boolean(regex.ok_or_else(invalid)?.is_match(string(0).as_bytes())))
}

/// Compiles a regular expression, and pays for one search in `text`.
pub(crate) fn regex_for(text: &str, pattern: &str) -> Option<Regex> {
    let translated = kogge_model::go_regex::translate(pattern);
    for size in REGEX_SIZES {
        budget::spend(size + pattern.len().saturating_mul(REGEX_BYTES_PER_STEP));
        // Negated classes are much smaller without Unicode.
        let build =
            |unicode| RegexBuilder::new(&translated).unicode(unicode).size_limit(size).build();
        let built = match build(!text.is_ascii()) {
            Err(regex::Error::Syntax(_)) => build(true),
            built => built,
        };
        match built {
            Ok(regex) => {
                budget::spend(text.len().saturating_mul(size / REGEX_BYTES_PER_STEP));
                return Some(regex);
            }
            Err(regex::Error::CompiledTooBig(_)) => {}
            Err(_) => return None,
        }
    }
    // The expression is valid, and too large for any budget.
    budget::spend(budget::LIMIT);
    None
}
