//! Limits for Lua's functions in C. The hook that counts instructions cannot interrupt them.

use std::rc::Rc;

use mlua::{Error, Function, IntoLuaMulti as _, Lua, MultiValue, Table, Value};

use crate::budget::{Budget, MAX_MEMORY, describe};

/// The matcher recurses for each item of a pattern.
const MAX_PATTERN: usize = 256;

/// The most steps that a match may need in the worst case: about a second.
const MAX_STEPS: u128 = 200_000_000;

type Check = fn(&Lua, &MultiValue) -> mlua::Result<()>;

pub(crate) fn install(lua: &Lua, budget: &Rc<Budget>) -> mlua::Result<()> {
    let globals = lua.globals();
    let strings: Table = globals.get("string")?;
    let tables: Table = globals.get("table")?;
    strings.raw_remove("dump")?;
    strings.raw_remove("gfind")?;
    tables.raw_remove("foreach")?;
    tables.raw_remove("foreachi")?;
    let guarded: [(&Table, &str, Check); 7] = [
        (&strings, "find", check_pattern),
        (&strings, "gmatch", check_pattern),
        (&strings, "gsub", check_pattern),
        (&strings, "match", check_pattern),
        (&strings, "rep", check_repetition),
        (&tables, "insert", check_position),
        (&tables, "sort", |_, _| Ok(())),
    ];
    for (library, name, check) in guarded {
        let inner: Function = library.get(name)?;
        let budget = budget.clone();
        let outer = lua.create_function(move |lua, arguments: MultiValue| {
            budget.check()?;
            check(lua, &arguments)?;
            budget.call(&inner, arguments)
        })?;
        library.set(name, outer)?;
    }
    let budget = budget.clone();
    // Lua's own would also catch the end of the budget.
    let protected = move |lua: &Lua, (function, arguments): (Function, MultiValue)| {
        let result = budget.call(&function, arguments);
        budget.check()?;
        match result {
            Ok(results) => (true, results).into_lua_multi(lua),
            Err(error) => (false, describe(&error)).into_lua_multi(lua),
        }
    };
    globals.set("pcall", lua.create_function(protected)?)?;
    globals.set("print", lua.create_function(|_, _: MultiValue| Ok(()))?)
}

fn text(lua: &Lua, argument: Option<&Value>) -> mlua::Result<Option<mlua::String>> {
    lua.coerce_string(argument.cloned().unwrap_or_default())
}

fn number(lua: &Lua, argument: Option<&Value>) -> mlua::Result<f64> {
    Ok(lua.coerce_number(argument.cloned().unwrap_or_default())?.unwrap_or(0.0))
}

fn check_pattern(lua: &Lua, arguments: &MultiValue) -> mlua::Result<()> {
    let subject = text(lua, arguments.front())?;
    let pattern = text(lua, arguments.get(1))?;
    let Some((subject, pattern)) = subject.zip(pattern) else { return Ok(()) };
    let length = subject.as_bytes().len();
    let pattern = pattern.as_bytes();
    if pattern.len() > MAX_PATTERN || worst_steps(length, &pattern) > MAX_STEPS {
        return Err(Error::runtime(format!("the pattern is too costly for {length} bytes")));
    }
    Ok(())
}

/// Counts the ways to distribute a text over the start and the repetitions of a pattern.
fn worst_steps(length: usize, pattern: &[u8]) -> u128 {
    let mut choices = u128::from(!pattern.starts_with(b"^"));
    let mut is_in_set = false;
    let mut bytes = pattern.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'%' => choices += u128::from(matches!(bytes.next(), Some(b'b' | b'1'..=b'9'))),
            b'[' | b']' => is_in_set = *byte == b'[',
            b'*' | b'+' | b'-' | b'?' if !is_in_set => choices += 1,
            _ => {}
        }
    }
    let length = length as u128;
    let ways = (1..=choices).fold(1, |ways: u128, at| ways.saturating_mul(length + at) / at);
    ways.saturating_mul((pattern.len() as u128).div_ceil(8))
}

/// An empty text needs no memory, however often it is repeated.
fn check_repetition(lua: &Lua, arguments: &MultiValue) -> mlua::Result<()> {
    let most = f64::from(u32::try_from(MAX_MEMORY).unwrap_or(u32::MAX));
    if (-most..=most).contains(&number(lua, arguments.get(1))?) {
        return Ok(());
    }
    Err(Error::runtime("string.rep: the count is too large"))
}

/// Lua moves each index from the position to the end, also those without a value.
fn check_position(lua: &Lua, arguments: &MultiValue) -> mlua::Result<()> {
    let length = arguments.front().and_then(Value::as_table).map_or(0, Table::raw_len);
    let position = if arguments.len() == 3 { number(lua, arguments.get(1))? } else { 0.0 };
    if (0.0..=f64::from(i32::MAX)).contains(&position) && length <= MAX_MEMORY {
        return Ok(());
    }
    Err(Error::runtime("table.insert: the position is out of range"))
}
