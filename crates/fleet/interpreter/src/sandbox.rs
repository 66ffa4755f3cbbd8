//! A Lua state without files, programs and other states.

use std::{
    panic::{self, AssertUnwindSafe},
    rc::Rc,
};

use jiff::Timestamp;
use mlua::{ChunkMode, Error, Function, Lua, LuaOptions, MultiValue, StdLib};
use serde_json::Value;

use crate::{
    budget::{Budget, describe},
    guards, library,
    values::Converter,
};

/// Functions that load code or reach beyond the state. Coroutines would run without the hook.
const REMOVED: &str = "collectgarbage coroutine dofile gcinfo getfenv getmetatable load loadfile \
                       loadstring module newproxy rawequal rawget rawset setfenv setmetatable xpcall";

pub(crate) fn check(script: &str, function: &str, now: Timestamp) -> Result<(), String> {
    contained(|| load(script, function, now).map(drop))
}

/// mlua panics if a script makes it hold thousands of values at once.
fn contained<T>(run: impl FnOnce() -> mlua::Result<T>) -> Result<T, String> {
    let result = panic::catch_unwind(AssertUnwindSafe(run));
    result.map_err(|_| "it passes too many values".to_owned())?.map_err(|it| describe(&it))
}

/// Returns the first two results of a function.
pub(crate) fn call(
    script: &str,
    function: &str,
    arguments: &[&Value],
    now: Timestamp,
) -> Result<[Value; 2], String> {
    contained(|| {
        let (lua, budget, function) = load(script, function, now)?;
        let mut converter = Converter::default();
        let arguments = arguments.iter().map(|it| converter.encode(&lua, it));
        let mut results = budget.call(&function, arguments.collect::<mlua::Result<_>>()?)?;
        let mut next = || converter.decode(&results.pop_front().unwrap_or_default());
        Ok([next()?, next()?])
    })
}

fn load(script: &str, function: &str, now: Timestamp) -> mlua::Result<(Lua, Rc<Budget>, Function)> {
    let lua = Lua::new_with(StdLib::TABLE | StdLib::STRING | StdLib::MATH, LuaOptions::default())?;
    let budget = Rc::new(Budget::new(&lua)?);
    let globals = lua.globals();
    for name in REMOVED.split_whitespace() {
        globals.raw_remove(name)?;
    }
    guards::install(&lua, &budget)?;
    library::install(&lua, now)?;
    budget.clone().enforce(&lua)?;
    // Lua does not verify compiled chunks.
    let chunk = lua.load(script).set_name("=line").set_mode(ChunkMode::Text).into_function()?;
    budget.call(&chunk, MultiValue::new())?;
    match globals.get(function)? {
        mlua::Value::Function(found) => Ok((lua, budget, found)),
        _ => Err(Error::runtime(format!("the script defines no function {function}"))),
    }
}
