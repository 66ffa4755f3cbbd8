//! Responses, and the headers that each of them has.

use bytes::Bytes;
use futures::stream::BoxStream;
use http::{HeaderValue, Response, StatusCode, header};
use maud::Markup;

use crate::ui::assets;

/// Pages load only the console's own files, run no inline code, and appear in no frame.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

const HEADERS: [(&str, &str); 7] = [
    ("content-security-policy", POLICY),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    // With `no-referrer`, forms would send the origin `null`.
    ("referrer-policy", "same-origin"),
    ("x-content-type-options", "nosniff"),
    // nginx would hold back events.
    ("x-accel-buffering", "no"),
    ("cache-control", "no-store"),
];

pub enum Body {
    Whole(Bytes),
    /// Server-sent events. The stream may never end.
    Events(BoxStream<'static, Bytes>),
}

pub(super) fn secured(mut response: Response<Body>) -> Response<Body> {
    for (name, value) in HEADERS {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}

pub(super) fn with_type(status: StatusCode, kind: &'static str, body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}

pub(super) fn html(status: StatusCode, document: Markup) -> Response<Body> {
    with_type(status, "text/html; charset=utf-8", Body::Whole(document.0.into()))
}

pub(super) fn redirect(location: &str, cookie: Option<String>) -> Response<Body> {
    let mut response = html(StatusCode::SEE_OTHER, Markup::default());
    for (name, value) in
        [(header::LOCATION, Some(location.to_owned())), (header::SET_COOKIE, cookie)]
    {
        if let Some(Ok(value)) = value.map(HeaderValue::try_from) {
            response.headers_mut().insert(name, value);
        }
    }
    response
}

/// Browsers may keep an asset forever, since its URL has a hash of the content.
pub(super) fn asset(path: &str) -> Option<Response<Body>> {
    let asset = assets::ALL.iter().find(|it| it.path == path)?;
    let mut response =
        with_type(StatusCode::OK, asset.media_type, Body::Whole(asset.content.into()));
    let forever = HeaderValue::from_static("public, max-age=31536000, immutable");
    response.headers_mut().insert(header::CACHE_CONTROL, forever);
    Some(response)
}
