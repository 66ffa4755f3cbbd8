//! A request to a resource, with everything that its verb needs.

use std::sync::Arc;

use bytes::Bytes;
use http::{HeaderMap, header, request::Parts};
use kogge_store::{Entry, Store};

use crate::{
    accept::Accept,
    admission::Scrutiny,
    audit::Notes,
    body::BoxError,
    draining::Draining,
    in_flight::Permit,
    options::Options,
    receive,
    registry::{Resource, Verbs},
    request::RequestInfo,
    request_id::RequestId,
    right::Right,
    selector::Withheld,
    state::State,
    status::Failure,
    user::User,
    view::{LabelColumn, Source},
};

pub(crate) struct Call {
    pub state: Arc<State>,
    pub user: Arc<User>,
    pub scrutiny: Scrutiny,
    notes: Option<Notes>,
    pub info: RequestInfo,
    pub id: Option<RequestId>,
    pub resource: Arc<Resource>,
    pub options: Options,
    pub accept: Accept,
    pub content_type: String,
    pub user_agent: String,
    pub body: Bytes,
    /// Duplicate fields of the body: `duplicate field "spec.replicas"`.
    pub duplicates: Vec<String>,
    pub draining: Option<Draining>,
    /// Set for a watch.
    pub right: Option<Right>,
    /// Sent as `Warning` headers.
    pub warnings: Vec<String>,
    /// The origin of the objects of a get, list or watch.
    pub source: Source,
    /// See [`Reading::more`](crate::Reading::more).
    pub more: Vec<serde_json::Value>,
    pub permit: Option<Permit>,
    pub column: Option<LabelColumn>,
    pub withheld: Option<Withheld>,
}

impl Call {
    pub fn new(
        state: Arc<State>,
        user: Arc<User>,
        info: RequestInfo,
        parts: &Parts,
    ) -> Result<Self, Failure> {
        let registry = state.registry();
        let resource = registry
            .find(&info.group, &info.version, &info.resource)
            .cloned()
            .ok_or_else(Failure::no_such_resource)?;
        check_scope(&resource, &info)?;
        let options = Options::parse(parts.uri.query().unwrap_or_default())?;
        let accept = Accept::parse(text(&parts.headers, header::ACCEPT))?;
        let content_type = text(&parts.headers, header::CONTENT_TYPE).to_owned();
        let user_agent = text(&parts.headers, header::USER_AGENT).to_owned();
        let mut warnings = state.admission_warnings(&info);
        warnings.extend(resource.deprecation.clone());
        let scrutiny =
            state.enforcer().map_or(Scrutiny::Checked, |it| it.scrutiny(&user, info.is_local));
        Ok(Self {
            state,
            user,
            scrutiny,
            notes: parts.extensions.get().cloned(),
            info,
            id: parts.extensions.get().cloned(),
            resource,
            options,
            accept,
            content_type,
            user_agent,
            body: Bytes::new(),
            duplicates: Vec::new(),
            draining: parts.extensions.get().cloned(),
            right: None,
            warnings,
            source: Source::Store,
            more: Vec::new(),
            permit: None,
            column: None,
            withheld: None,
        })
    }

    /// Reads the body, unless the verb has none.
    pub async fn receive<B>(&mut self, body: &mut Option<B>) -> Result<(), Failure>
    where
        B: http_body::Body<Data = Bytes> + Send,
        B::Error: Into<BoxError>,
    {
        if !self.info.is_read_only()
            && let Some(body) = body.take()
        {
            self.body = receive::read(body).await?;
        }
        Ok(())
    }

    /// Adds warnings, and annotations for the audit log. A repeated attempt repeats no warning.
    pub fn notice(&mut self, warnings: Vec<String>, annotations: Vec<(String, String)>) {
        for warning in warnings {
            if !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
        if let Some(notes) = self.notes.as_ref().filter(|_| !annotations.is_empty()) {
            notes.annotate(annotations);
        }
    }

    pub fn has_configurations(&self) -> bool {
        !kogge_model::locks::read(&self.state.configured).is_empty()
    }

    pub fn namespace(&self) -> Option<&str> {
        self.info.namespace.as_deref().filter(|_| self.resource.is_namespaced())
    }

    /// The stored namespace of the request.
    pub fn stored_namespace(&self) -> Option<Entry> {
        self.state.store.get(&format!("/core/namespaces/{}", self.namespace()?))
    }

    pub fn name(&self) -> &str {
        self.info.name.as_deref().unwrap_or_default()
    }

    /// The store that a get, list or watch reads.
    pub fn store(&self) -> &Arc<dyn Store> {
        match &self.source {
            Source::Mirror(mirror) => mirror.store(),
            _ => &self.state.store,
        }
    }

    /// Translates a resourceVersion that the client has read from a mirror. Others stay as they are.
    pub fn stored_version(&self, given: &str) -> String {
        let mirror = self.state.views().find_map(|it| it.mirror(&self.resource));
        let translated =
            mirror.and_then(|it| it.origin_version(self.namespace(), self.name(), given));
        translated.unwrap_or_else(|| given.to_owned())
    }

    pub fn key(&self) -> String {
        self.resource.key(self.namespace(), self.name())
    }

    /// The name for `managedFields`: the one in the request, or else the program name of the
    /// client.
    pub fn field_manager(&self) -> String {
        if !self.options.field_manager.is_empty() {
            return self.options.field_manager.clone();
        }
        let program = self.user_agent.split('/').next().unwrap_or_default();
        if program.is_empty() { "unknown".into() } else { program.chars().take(128).collect() }
    }
}

fn text(headers: &HeaderMap, name: header::HeaderName) -> &str {
    headers.get(name).and_then(|it| it.to_str().ok()).unwrap_or_default()
}

/// Checks that the path matches the scope of the kind, and that the kind supports the verb.
fn check_scope(resource: &Resource, info: &RequestInfo) -> Result<(), Failure> {
    let own_namespace = resource.is("", "namespaces");
    match (resource.is_namespaced(), &info.namespace) {
        (false, Some(_)) if !own_namespace => return Err(Failure::no_such_resource()),
        (true, None) if info.name.is_some() => return Err(Failure::no_such_resource()),
        (true, None)
            if resource.verbs != Verbs::CreateOnly
                && !matches!(info.verb.as_str(), "list" | "watch") =>
        {
            return Err(Failure::method_not_allowed());
        }
        _ => {}
    }
    let creates = info.verb == "create" && info.name.is_none();
    let known = match resource.verbs {
        Verbs::All => true,
        Verbs::NoCollection => info.verb != "deletecollection",
        Verbs::CreateOnly => creates,
        Verbs::ReadOnly => matches!(info.verb.as_str(), "get" | "list"),
    };
    if info.verb.is_empty() || !known { Err(Failure::method_not_allowed()) } else { Ok(()) }
}
