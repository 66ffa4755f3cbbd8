//! Runs the oldest and the newest supported kubectl against the server over TLS.
//!
//! A scenario is a function over [`Kubectl`]. [`each`] runs it with every version, each time
//! against a new in-memory server.

mod changes;
mod custom;
mod deletion;
mod faults;
mod reading;
mod served;

use self::served::{Kubectl, SOON, each};

/// The Deployment `web` in the namespace default.
const WEB: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - {name: web, image: 'nginx:1.29', ports: [{containerPort: 80}]}
";
