//! Access reviews. They are answered and never stored.

use http::Response;

use super::meta;
use crate::{accept::Form, authz::reviews, body::Body, call::Call, response, status::Failure};

pub(super) fn review(call: &mut Call) -> Result<Response<Body>, Failure> {
    if call.accept.form != Form::Object {
        let message = "a review has no table and no metadata: accept application/json";
        return Err(Failure::new(406, "NotAcceptable", message));
    }
    let review = meta::read_object(call)?;
    let authorizer = call.state.authorizer.as_ref();
    let kind = &call.resource.kind;
    let answer = reviews::answer(authorizer, &call.user, kind, call.namespace(), review)?;
    Ok(response::json(201, &answer, call.options.pretty))
}
