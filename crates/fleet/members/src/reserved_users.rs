//! The names of users that only the hub may have.

use kogge_apiserver::User;
use kogge_model::well_known;

/// Refuses the names that clusters trust with backups and restores. The bindings of these names are
/// templates, and so also apply on the hub.
pub fn check_name(user: &User) -> Result<(), String> {
    if [well_known::BACKUP_USER, well_known::RESTORE_USER].contains(&user.name.trim()) {
        return Err(format!("the user {:?} is reserved for the hub's backups", user.name));
    }
    Ok(())
}
