//! The public keys of an issuer (RFC 7517) and their signatures (RFC 7518). No IO.

use std::str::FromStr;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use ring::signature::{
    self, EcdsaVerificationAlgorithm, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey,
};
use serde_json::Value;

use crate::authn::jwt::Jwt;

/// A signing algorithm. It is parsed from its name, such as `RS256`.
#[derive(Clone, Copy, Debug)]
pub struct Algorithm {
    name: &'static str,
    scheme: Scheme,
}

#[derive(Clone, Copy, Debug)]
enum Scheme {
    Rsa(&'static RsaParameters),
    Ecdsa(&'static EcdsaVerificationAlgorithm),
}

/// ES512 is missing, since ring lacks its curve.
static ALGORITHMS: [Algorithm; 8] = [
    Algorithm { name: "RS256", scheme: Scheme::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256) },
    Algorithm { name: "RS384", scheme: Scheme::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384) },
    Algorithm { name: "RS512", scheme: Scheme::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512) },
    Algorithm { name: "PS256", scheme: Scheme::Rsa(&signature::RSA_PSS_2048_8192_SHA256) },
    Algorithm { name: "PS384", scheme: Scheme::Rsa(&signature::RSA_PSS_2048_8192_SHA384) },
    Algorithm { name: "PS512", scheme: Scheme::Rsa(&signature::RSA_PSS_2048_8192_SHA512) },
    Algorithm { name: "ES256", scheme: Scheme::Ecdsa(&signature::ECDSA_P256_SHA256_FIXED) },
    Algorithm { name: "ES384", scheme: Scheme::Ecdsa(&signature::ECDSA_P384_SHA384_FIXED) },
];

impl Algorithm {
    pub(super) fn name(self) -> &'static str {
        self.name
    }
}

impl FromStr for Algorithm {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        ALGORITHMS.into_iter().find(|it| it.name() == name).ok_or_else(|| {
            format!("{name} is not supported; use {}", ALGORITHMS.map(Self::name).join(", "))
        })
    }
}

pub(super) struct Key {
    id: Value,
    public: Public,
}

enum Public {
    Rsa(RsaPublicKeyComponents<Vec<u8>>),
    /// An uncompressed point of a curve.
    Point(Vec<u8>),
}

impl Key {
    /// Reads a JSON Web Key. `None` for keys of other types, and for encryption keys.
    pub fn of(jwk: &Value) -> Option<Self> {
        let bytes = |it: &str| URL_SAFE_NO_PAD.decode(jwk[it].as_str()?.trim_end_matches('=')).ok();
        // Some issuers write a leading zero, which ring refuses.
        let number = |it| Some(bytes(it)?.into_iter().skip_while(|byte| *byte == 0).collect());
        let public = match jwk["kty"].as_str().filter(|_| jwk["use"] != "enc")? {
            "RSA" => Public::Rsa(RsaPublicKeyComponents { n: number("n")?, e: number("e")? }),
            "EC" => Public::Point([vec![4], bytes("x")?, bytes("y")?].concat()),
            _ => return None,
        };
        Some(Self { id: jwk["kid"].clone(), public })
    }

    pub fn has_signed(&self, jwt: &Jwt, algorithm: Algorithm) -> bool {
        if jwt.header.get("kid").is_some_and(|it| *it != self.id) {
            return false;
        }
        let signed = jwt.signed.as_bytes();
        let signature = &jwt.signature;
        match (&self.public, algorithm.scheme) {
            (Public::Rsa(key), Scheme::Rsa(it)) => key.verify(it, signed, signature).is_ok(),
            (Public::Point(point), Scheme::Ecdsa(it)) => {
                UnparsedPublicKey::new(it, point).verify(signed, signature).is_ok()
            }
            _ => false,
        }
    }
}
