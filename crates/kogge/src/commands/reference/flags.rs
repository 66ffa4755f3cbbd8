//! The commands and their flags, from the definition of the command line.

use clap::{Arg, ArgAction, Command};

use super::table;

pub fn section(mut kogge: Command) -> String {
    // Building copies global flags into the subcommands. The page lists them once, as declared.
    let declared = kogge.clone();
    kogge.build();
    let mut text =
        "## Commands\nThe flags of a command also apply to its subcommands, if they are \
                    marked as global.\n"
            .to_owned();
    describe(&declared, &kogge, "kogge", &mut text);
    text
}

fn describe(declared: &Command, built: &Command, name: &str, text: &mut String) {
    let about = built.get_about().map(ToString::to_string).unwrap_or_default();
    *text += &format!("\n### {name}\n{}\n", sentence(&about));
    let is_own = |it: &&Arg| declared.get_arguments().any(|own| own.get_id() == it.get_id());
    let arguments = built.get_arguments().filter(is_own).filter(|it| !it.is_hide_set());
    let rows: Vec<[String; 3]> =
        arguments.map(|it| [usage(it), default(it), meaning(it)]).collect();
    if !rows.is_empty() {
        *text += &format!("\n{}", table(["flag", "default", "meaning"], rows));
    }
    for command in declared.get_subcommands().filter(|it| !it.is_hide_set()) {
        if let Some(built) = built.find_subcommand(command.get_name()) {
            describe(command, built, &format!("{name} {}", command.get_name()), text);
        }
    }
}

fn usage(argument: &Arg) -> String {
    let short = argument.get_short().filter(|_| argument.get_long().is_some());
    let short = short.map(|it| format!("-{it}, ")).unwrap_or_default();
    format!("`{short}{}`", argument.to_string().replace(['<', '>'], ""))
}

/// Splits the help at `[default: ...]`, which describes a default that is not a plain value.
fn help(argument: &Arg) -> (String, Option<String>) {
    let help = argument.get_long_help().or(argument.get_help()).map(ToString::to_string);
    let help = help.unwrap_or_default();
    let parts = help.split_once("[default: ").and_then(|(a, b)| Some((a, b.split_once(']')?)));
    match parts {
        Some((before, (default, after))) => {
            (format!("{}{after}", before.trim_end()), Some(escaped(default)))
        }
        None => (help, None),
    }
}

fn default(argument: &Arg) -> String {
    if argument.is_required_set() {
        return "required".to_owned();
    }
    let values = argument.get_default_values().iter().filter(|_| takes_value(argument));
    let values = values.filter(|it| !it.is_empty()).map(|it| format!("`{}`", it.to_string_lossy()));
    let (_, documented) = help(argument);
    documented.unwrap_or_else(|| values.collect::<Vec<_>>().join(", "))
}

fn meaning(argument: &Arg) -> String {
    let (description, _) = help(argument);
    let mut sentences: Vec<String> = description.split("\n\n").map(sentence).collect();
    let values = argument.get_possible_values();
    let values = values.iter().filter(|it| takes_value(argument) && !it.is_hide_set());
    let values: Vec<String> = values.map(|it| format!("`{}`", it.get_name())).collect();
    if !values.is_empty() {
        sentences.push(format!("One of {}.", values.join(", ")));
    }
    sentences.extend(argument.get_env().map(|it| format!("Variable: `{}`.", it.to_string_lossy())));
    sentences.extend(argument.is_global_set().then(|| "Global.".to_owned()));
    sentences.join(" ")
}

fn takes_value(argument: &Arg) -> bool {
    matches!(argument.get_action(), ArgAction::Set | ArgAction::Append)
}

fn sentence(text: &str) -> String {
    format!("{}.", escaped(text.trim().trim_end_matches('.')))
}

/// Returns one line in which Markdown finds no tags, emphasis or formulas. Code stays as it is.
fn escaped(text: &str) -> String {
    let escape = |(at, part): (usize, &str)| match at % 2 {
        0 => part.replace('<', "\\<").replace('*', "\\*").replace('$', "\\$"),
        _ => part.to_owned(),
    };
    text.replace('\n', " ").split('`').enumerate().map(escape).collect::<Vec<_>>().join("`")
}
