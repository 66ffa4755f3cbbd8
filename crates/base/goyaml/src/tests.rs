use insta::assert_snapshot;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;

fn value(text: &str) -> Option<Value> {
    read(text, Version::V2).expect(text)[0].to_json()
}

#[test]
fn long_comment_after_a_key_is_read() {
    let text = format!("a:\n{}  b: |\n    c", "  # note\n".repeat(500));
    assert!(value(&text).is_some() && ends_in_block(&text));
}

/// The texts are those that Helm 4.1 has written for these values.
#[test]
fn folded_blocks_get_their_values_back() {
    for (written, given) in [
        (
            "a: > # note\n  curl \\\n\n    --fail\n  next\n\n  last\n\n",
            "curl \\\n  --fail\nnext\nlast\n",
        ),
        ("a: &x >+\n  keep\n\n\n", "keep\n\n"),
        ("a: >2-\n    lead\n  a\n  b\n\n  c\n", "  lead\na\nb\n\nc"),
        ("a: >2\n\n  x\n\n  \ttab\n", "\nx\n\ttab\n"),
        ("a: >-\n  x > y\n\n  z >\n", "x > y\nz >"),
        ("a: |\n  b: >\n    x\n\n      y\n", "b: >\n  x\n\n    y\n"),
    ] {
        let text = format!("{written}end: 1\n");
        assert_eq!(value(&repair_folded(&text)), Some(json!({"a": given, "end": 1})), "{text}");
    }
    let correct = "a: >\n  x\n    y\n  z\n\n  w\n";
    assert_eq!(repair_folded(correct), correct);
}

#[test]
fn plain_scalars_have_the_types_of_yaml_1_1() {
    for (text, expected) in [
        ("yes", json!(true)),
        ("Off", json!(false)),
        ("yEs", json!("yEs")),
        ("", json!(null)),
        ("0071", json!(57)),
        ("0089", json!(89)),
        ("0x1F", json!(31)),
        ("1_000", json!(1000)),
        ("1.10", json!(1.1)),
        ("1e3", json!(1000)),
        ("12e4567", json!("12e4567")),
        ("-inf", json!("-inf")),
        ("2024-01-15", json!("2024-01-15")),
        ("12:30", json!("12:30")),
        ("!!str 5", json!("5")),
        ("[1, {a: b}]", json!([1, {"a": "b"}])),
    ] {
        assert_eq!(value(&format!("a: {text}\n")), Some(json!({"a": expected})), "{text}");
    }
    assert_eq!(value("a: .inf"), None);
}

#[test]
fn version_2_quotes_and_folds_like_kustomize() {
    let long = "word ".repeat(20);
    let texts = json!({"a": ["${x}", "*${x}", "5", "on", "12:30", "2024-01-15", "", "it's: so", "a\tb"],
        "b": {"block": "a\n b\n", "spaces": "a \nb", "long": long.trim(), "none": {}}});
    assert_snapshot!(write(&Node::from_json(&texts), Version::V2), @r#"
    a:
    - ${x}
    - '*${x}'
    - "5"
    - "on"
    - "12:30"
    - "2024-01-15"
    - ""
    - 'it''s: so'
    - "a\tb"
    b:
      block: |
        a
         b
      long: word word word word word word word word word word word word word word word
        word word word word word
      none: {}
      spaces: "a \nb"
    "#);
}

#[test]
fn version_3_keeps_comments_and_order() {
    let text = "#top\nz: 1 #inline\nlist:\n    #before\n    - a: 1\n      b:\n        - c\n    \
                - #inside\n      d: 2\nmap:\n    e: f\n    #last\n#next\na: true\n";
    assert_eq!(write(&read(text, Version::V3).unwrap()[0], Version::V3), text);
}

#[test]
fn alias_bombs_and_deep_nesting_are_refused() {
    let mut bomb = "l0: &l0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
    for level in 1..=9 {
        let aliases = vec![format!("*l{}", level - 1); 10].join(", ");
        bomb += &format!("l{level}: &l{level} [{aliases}]\n");
    }
    assert_eq!(read(&bomb, Version::V2).unwrap_err().reason, "its aliases stand for too much");
    assert!(read(&"- ".repeat(100_000), Version::V2).is_err());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn written_text_reads_back_equal(text in prop_oneof![
        any::<String>(),
        "[ \t\r\n\u{85}\u{2028}a:#'\"|>%@`&*!?{}\\[\\],~<=.\\\\-]{0,8}",
        "[-+]?[0-9_]{0,5}[.eExXob:]?[-+]?[0-9]{0,4}",
        "([a-z'\\\\:#-]{1,30}[ \n\t]{1,2}){0,12}[a-z]",
    ]) {
        let object = json!({"a": text, "b": [text, {text.as_str(): text}], "c": 1});
        let written = write(&Node::from_json(&object), Version::V2);
        prop_assert_eq!(value(&written), Some(object), "{}", written);
    }
}

#[test]
fn indented_block_keeps_its_text_at_any_depth() {
    let text = "  a\nb";
    let value = json!({"map": text, "list": [text, {"map": text}]});
    for version in [Version::V2, Version::V3] {
        let written = write(&Node::from_json(&value), version);
        assert_eq!(read(&written, version).expect(&written)[0].to_json().as_ref(), Some(&value));
    }
}
