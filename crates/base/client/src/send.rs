//! One request of a verb: its headers, its time limit, and the warnings of its answer.

use std::time::Duration;

use futures::future::BoxFuture;
use http::{Request, header};
use serde_json::Value;

use crate::{
    client::Client,
    error::{Error, Fault},
    forward::{self, ResponseBody},
    limits::{Allowance, Size},
};

/// The default time limit of an API server for a request.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(1);

/// Ends a request after the time limit of an API server.
pub(crate) async fn in_time<T>(
    response: impl Future<Output = Result<T, kube::Error>>,
) -> Result<T, Fault> {
    let late = |_| Fault::Unreachable("no answer within a minute".to_owned());
    Ok(tokio::time::timeout(REQUEST_TIMEOUT, response).await.map_err(late)??)
}

impl Client {
    pub(crate) fn with_headers<B>(&self, mut request: Request<B>) -> Request<B> {
        if let Some(user) = &self.user {
            request.headers_mut().insert(forward::IMPERSONATE_USER, user.clone());
        }
        if let Some(id) = &self.request_id {
            request.headers_mut().insert("audit-id", id.clone());
        }
        if let Some(program) = self.program {
            let program = header::HeaderValue::from_static(program);
            request.headers_mut().insert(header::USER_AGENT, program);
        }
        request
    }

    async fn exchange(&self, request: Request<Vec<u8>>) -> Result<Value, kube::Error> {
        let parse = |body: &[u8]| self.answer.parse(body).map_err(kube::Error::SerdeError);
        let Some(show) = &self.on_warning else {
            return parse(self.kube.request_text(request).await?.as_bytes());
        };
        let (head, body) = self.kube.send(request.map(ResponseBody::from)).await?.into_parts();
        let body = body.collect_bytes().await?;
        if head.status.is_success() {
            for it in forward::warnings(&head.headers) {
                show(&it);
            }
            return parse(&body);
        }
        let plain = || kube::core::Status::failure(&String::from_utf8_lossy(&body), "");
        let status: kube::core::Status = serde_json::from_slice(&body).unwrap_or_else(|_| plain());
        Err(kube::Error::Api(Box::new(status.with_code(head.status.as_u16()))))
    }

    /// The future is boxed. Every caller's future would otherwise contain it, and be slow to
    /// compile.
    pub(crate) fn send<'a>(
        &'a self,
        verb: &'static str,
        path: &'a str,
        mut request: Request<Vec<u8>>,
    ) -> BoxFuture<'a, Result<Value, Error>> {
        Box::pin(async move {
            let target = path.split('?').next().unwrap_or(path);
            let check = self.write_check.as_ref().filter(|_| !request.method().is_safe());
            if let Some(why) = check.and_then(|it| it()) {
                return Err(Error::new(verb, target, Fault::Unreachable(why.to_owned())));
            }
            if request.extensions().get::<Allowance>().is_none() {
                request = self.allowance(Size::OBJECT).attach(request);
            }
            let response = tokio::select! {
                response = in_time(self.exchange(self.with_headers(request))) => response,
                () = self.aborted() => Err(Fault::Aborted),
            };
            response.map_err(|fault| Error::new(verb, target, fault))
        })
    }
}
