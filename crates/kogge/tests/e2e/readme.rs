//! The README's example prints what the README shows.

use std::{fs, sync::LazyLock};

use kogge_testkit::{Api, Fleet, SOON, wait_until};

/// Read at run time, so that a change of its prose does not compile all tests again.
static README: LazyLock<String> = LazyLock::new(|| fs::read_to_string("../../README.md").unwrap());

fn block(tag: &str) -> &'static str {
    README.split("```").find_map(|it| it.strip_prefix(tag)).expect("the README has the block")
}

/// The commands of the example, each with its output.
fn steps() -> Vec<(&'static str, String)> {
    let step = |text: &'static str| {
        let (line, shown) = text.split_once('\n').unwrap_or((text, ""));
        (line, without_times(shown))
    };
    block("console").split("\n$ ").skip(1).map(step).collect()
}

/// Replaces the words that are an age or a date.
fn without_times(text: &str) -> String {
    let is_time =
        |word: &str| word.starts_with(|it: char| it.is_ascii_digit()) && word.ends_with(['s', ';']);
    let words: Vec<&str> =
        text.trim_end().split(' ').map(|it| if is_time(it) { "TIME" } else { it }).collect();
    words.join(" ")
}

/// A user types the command seconds after the one before, so the test may repeat it.
#[track_caller]
fn wait_output(hub: &Api, line: &str, shown: &str) {
    wait_until(SOON, &format!("kogge {line} prints\n{shown}\n"), || {
        let printed = hub.kogge(line).ok();
        eprintln!("{printed}");
        (without_times(&printed) == shown).then_some(())
    });
}

#[test]
fn example_is_placed_repaired_and_explained() {
    let fleet = Fleet::start(&[]);
    fleet.hub.apply(block("yaml\n"));
    fleet.member("member1").shows("get deploy web", "3/3");
    fleet.member("member1").delete("deploy web");
    let (line, shown) = steps().pop().unwrap();
    wait_output(&fleet.hub, line.strip_prefix("kogge ").unwrap(), &shown);
}

#[test]
fn kubectl_prints_the_lines_of_the_example_and_no_warning() {
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    fs::write(fleet.dir().join("web.yaml"), block("yaml\n")).unwrap();
    let mut commands = 0;
    for (line, shown) in steps() {
        let Some(words) = line.strip_prefix("kubectl ") else { continue };
        let mut command = fleet.hub.kubectl_command();
        let printed = fleet.hub.output(command.args(words.split(' ')).current_dir(fleet.dir()));
        assert_eq!(without_times(&(printed.err + &printed.out)), shown, "{line}");
        fleet.member("member1").shows("get deploy web", "3/3");
        commands += 1;
    }
    assert_eq!(commands, 2);
}
