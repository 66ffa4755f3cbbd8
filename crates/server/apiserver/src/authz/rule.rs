//! Presents a request to the rules of a role. `kogge_model::rbac` matches them.

use kogge_model::rbac::Attributes;
pub use kogge_model::rbac::Rule;

use crate::request::RequestInfo;

impl<'a> From<&'a RequestInfo> for Attributes<'a> {
    fn from(info: &'a RequestInfo) -> Self {
        Self {
            verb: &info.verb,
            group: &info.group,
            resource: &info.resource,
            subresource: &info.subresource,
            name: info.name.as_deref().unwrap_or_default(),
            path: (!info.is_resource).then_some(info.path.as_str()),
        }
    }
}
