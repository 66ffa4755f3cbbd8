//! Forms that change the URL. The script submits them while the user types.

use maud::{Markup, Render, html};

use crate::data::Visit;

/// `kept` names the parameters of the URL that the form has no field for.
pub fn filter(visit: &Visit, kept: &[&str], fields: impl Render) -> Markup {
    html! {
        form.filter data-auto {
            @for name in kept {
                input type="hidden" name=(name) value=(visit.param(name));
            }
            (fields)
            button.scriptless { "Update" }
        }
    }
}

pub fn text(visit: &Visit, name: &str, label: &str) -> Markup {
    html! {
        input
            type="search"
            name=(name)
            value=(visit.param(name))
            placeholder=(label)
            aria-label=(label)
            autocomplete="off";
    }
}

/// An option is a value and its text.
pub fn select(
    name: &str,
    label: &str,
    chosen: &str,
    options: &[(impl AsRef<str>, impl Render)],
) -> Markup {
    html! {
        select name=(name) aria-label=(label) {
            @for (value, text) in options {
                option value=(value.as_ref()) selected[value.as_ref() == chosen] { (text) }
            }
        }
    }
}

/// The hidden field that each form with the method POST needs.
pub fn token(visit: &Visit) -> Markup {
    html! {
        input type="hidden" name="form-token" value=(visit.form_token);
    }
}
