//! Client certificates for users. Subject and key come from the request, and nothing else does.

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::Timestamp;
pub use rcgen::KeyUsagePurpose as KeyUsage;
use rcgen::{
    CertificateParams, ExtendedKeyUsagePurpose, KeyPair, SigningKey as _, SubjectPublicKeyInfo,
};
use uuid::Uuid;
use x509_parser::{
    asn1_rs::Any, certification_request::X509CertificationRequest, extensions::ParsedExtension,
    pem::parse_x509_pem, prelude::FromDer as _, x509::X509Name,
};

use super::{Authority, PkiError, request::set_life};
use crate::user::User;

/// Tags of DER.
const BIT_STRING: u8 = 0x03;
const SEQUENCE: u8 = 0x30;

/// The position of the subject in a `TBSCertificate` (RFC 5280, section 4.1).
const SUBJECT_FIELD: usize = 5;

/// A certificate request with a valid signature.
pub struct UserRequest {
    /// The user that the certificate would authenticate.
    pub user: User,
    subject_der: Vec<u8>,
    key: SubjectPublicKeyInfo,
}

impl UserRequest {
    /// Reads a PEM request. Returns the reason if it is invalid.
    pub fn parse(pem: &[u8]) -> Result<Self, &'static str> {
        const FORMAT: &str = "must be a certificate request in PEM format";
        const KEY: &str = "must be signed by its own key: RSA with 2048 bits or more, ECDSA \
                           P-256, ECDSA P-384 or Ed25519";
        let (_, pem) = parse_x509_pem(pem).map_err(|_| FORMAT)?;
        let (_, request) = X509CertificationRequest::from_der(&pem.contents).map_err(|_| FORMAT)?;
        request.verify_signature().map_err(|_| KEY)?;
        let mut extensions = request.requested_extensions().into_iter().flatten();
        if extensions.any(|it| matches!(it, ParsedExtension::SubjectAlternativeName(_))) {
            return Err("must not have subject alternative names");
        }
        let info = &request.certification_request_info;
        Ok(Self {
            user: user(&info.subject)?,
            subject_der: info.subject.as_raw().to_vec(),
            key: SubjectPublicKeyInfo::from_der(info.subject_pki.raw).map_err(|_| KEY)?,
        })
    }
}

fn user(subject: &X509Name) -> Result<User, &'static str> {
    let names: Vec<_> = subject.iter_common_name().map(|it| it.as_str().ok()).collect();
    let groups = subject.iter_organization().map(|it| it.as_str().map(str::to_owned));
    let groups: Vec<String> =
        groups.collect::<Result<_, _>>().map_err(|_| "must have organizations (O) in UTF-8")?;
    match names[..] {
        [Some(name)] if !name.is_empty() => Ok(User::new(name, groups)),
        // kubectl shows an approver the last name, but the server would use the first.
        _ => Err("must have exactly one common name (CN), the name of the user"),
    }
}

impl Authority {
    /// Signs a PEM certificate that is valid for client authentication only.
    pub fn certify_user(
        &self,
        request: &UserRequest,
        usages: &[KeyUsage],
        now: Timestamp,
        life: Duration,
    ) -> Result<String, PkiError> {
        let mut params = CertificateParams::new(Vec::new())?;
        params.serial_number = Some(Uuid::new_v4().as_bytes().to_vec().into());
        params.key_usages = usages.to_vec();
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        set_life(&mut params, now, life);
        // rcgen cannot write a subject with several groups. So its certificate is a draft, which
        // gets the subject of the request and a new signature.
        let draft = params.signed_by(&request.key, &self.issuer()?)?;
        let [content, algorithm, _] = fields(draft.der())?[..] else {
            return Err(PkiError::NotACertificate);
        };
        let mut content = fields(content)?;
        *content.get_mut(SUBJECT_FIELD).ok_or(PkiError::NotACertificate)? = &request.subject_der;
        let content = der(SEQUENCE, &content);
        let signature = KeyPair::from_pem(&self.key_pem)?.sign(&content)?;
        // A bit string starts with its number of unused bits.
        let signature = der(BIT_STRING, &[&[0], &signature]);
        Ok(pem(&der(SEQUENCE, &[&content, algorithm, &signature])))
    }
}

/// Splits a DER sequence into its encoded fields.
fn fields(sequence: &[u8]) -> Result<Vec<&[u8]>, PkiError> {
    let read = |bytes| Any::from_der(bytes).map_err(|_| PkiError::NotACertificate);
    let (_, parsed) = read(sequence)?;
    let mut rest = parsed.data;
    let mut fields = Vec::new();
    while !rest.is_empty() {
        let (after, _) = read(rest)?;
        fields.push(&rest[..rest.len() - after.len()]);
        rest = after;
    }
    Ok(fields)
}

/// Encodes a tag, the length and content that is not empty.
fn der(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let mut length: Vec<u8> =
        content.len().to_be_bytes().into_iter().skip_while(|it| *it == 0).collect();
    if content.len() >= 0x80 {
        length.insert(0, 0x80 | u8::try_from(length.len()).expect("a usize has few bytes"));
    }
    [vec![tag], length, content].concat()
}

fn pem(der: &[u8]) -> String {
    // 48 bytes are a line of 64 characters.
    let lines: Vec<String> = der.chunks(48).map(|it| STANDARD.encode(it)).collect();
    format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", lines.join("\n"))
}
