//! The meaning of Argo CD's Applications and AppProjects, as rules without IO.
