//! Responses in the formats of the Kubernetes API.

use http::{Response, StatusCode, header};
use kogge_apiserver::Body;
pub(super) use kogge_apiserver::status::Failure as Refusal;

pub(super) fn json_answer(value: &impl serde::Serialize) -> Response<Body> {
    let text = serde_json::to_string(value).expect("every answer is plain JSON");
    answer(StatusCode::OK, "application/json", Body::whole(text))
}

pub(super) fn answer(code: StatusCode, content_type: &'static str, body: Body) -> Response<Body> {
    let mut answer = Response::new(body);
    *answer.status_mut() = code;
    let content_type = header::HeaderValue::from_static(content_type);
    answer.headers_mut().insert(header::CONTENT_TYPE, content_type);
    answer
}

pub(super) fn error(code: u16, reason: &'static str, message: &str) -> Refusal {
    Refusal::new(code, reason, message)
}
