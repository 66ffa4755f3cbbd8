//! The files of a backup or a restore, through the hub's route for them.

use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use http::{Request, StatusCode};
use http_body_util::{BodyExt as _, Limited};
use kogge_bucket::{Chunks, Error, Files, Result};
use kogge_client::{Client, encode, forward::ResponseBody};
use kogge_model::{chain, object};
use serde_json::Value;
use tokio::time::timeout;

/// The hub needs less time than this for all its attempts to read from a store.
const SILENCE: Duration = Duration::from_mins(3);

const LARGEST_STATUS: usize = 64 << 10;

pub struct HubFiles {
    pub client: Client,
    /// The path of the subresource `files`.
    pub path: String,
}

#[async_trait::async_trait]
impl Files for HubFiles {
    async fn open(&self, file_name: &str) -> Result<Option<Chunks>> {
        let action = format!("read {file_name} through the hub");
        let failed = |reason: String| Error::unavailable(action.clone(), reason);
        let request = Request::get(format!("{}?name={}", self.path, encode(file_name)));
        let request = request.body(Bytes::new()).map_err(|it| failed(it.to_string()))?;
        let response = timeout(SILENCE, self.client.forward(request)).await;
        let response = response.map_err(|_| failed(silent()))?;
        let response = response.map_err(|it| failed(it.fault.to_string()))?;
        match response.status() {
            StatusCode::OK => Ok(Some(chunks(response.into_body(), action))),
            StatusCode::NOT_FOUND => Ok(None),
            status => {
                Err(failed(message(response.into_body()).await.unwrap_or(status.to_string())))
            }
        }
    }
}

fn chunks(body: ResponseBody, action: String) -> Chunks {
    let next = |(mut body, action): (ResponseBody, String)| async move {
        let failed = |reason: String| Error::unavailable(action.clone(), reason);
        let frame = timeout(SILENCE, body.frame()).await.map_err(|_| failed(silent()))?;
        let frame = frame.transpose().map_err(|it| failed(chain(&it)))?;
        Ok(frame.map(|it| (it.into_data().unwrap_or_default(), (body, action))))
    };
    stream::try_unfold((body, action), next).boxed()
}

/// Returns the message of a `Status`.
async fn message(body: ResponseBody) -> Option<String> {
    let bytes = Limited::new(body, LARGEST_STATUS).collect().await.ok()?.to_bytes();
    let status: Value = serde_json::from_slice(&bytes).ok()?;
    Some(object::text(&status, "/message").to_owned()).filter(|it| !it.is_empty())
}

fn silent() -> String {
    format!("the hub sent nothing for {} seconds", SILENCE.as_secs())
}
