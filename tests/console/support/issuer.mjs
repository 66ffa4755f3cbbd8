// An OpenID Connect issuer on loopback. It signs in the user "ada" without a prompt.

import { createHash, generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import { createServer } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { newDirectory, run } from "./fleet.mjs";

export class Issuer {
  /** Claims that replace those of the next tokens. */
  claims = {};
  lifeSeconds = 600;
  #requests = new Map();
  #keys = generateKeyPairSync("rsa", { modulusLength: 2048 });

  /** Returns the flags of a hub that trusts this issuer. */
  async start() {
    const dir = newDirectory();
    const [key, cert, secret] = ["key", "cert", "secret"].map((it) => join(dir, it));
    const request =
      "req -x509 -newkey rsa:2048 -nodes -subj /CN=issuer -addext subjectAltName=IP:127.0.0.1";
    await run("openssl", [
      ...request.split(" "),
      "-addext",
      "basicConstraints=CA:FALSE",
      "-keyout",
      key,
      "-out",
      cert,
    ]);
    fs.writeFileSync(secret, "s3cret\r\n");
    const tls = { key: fs.readFileSync(key), cert: fs.readFileSync(cert) };
    const server = createServer(tls, (...it) => this.#answer(...it))
      .listen(0, "127.0.0.1")
      .unref();
    await once(server, "listening");
    this.url = `https://127.0.0.1:${server.address().port}`;
    const flags = {
      "issuer-url": this.url,
      "client-id": "fleet",
      "ca-file": cert,
      "client-secret-file": secret,
    };
    return Object.entries({ ...flags, "username-prefix": "-" }).map(
      ([name, it]) => `--oidc-${name}=${it}`,
    );
  }

  async #answer(request, response) {
    const { pathname, searchParams } = new URL(request.url, this.url);
    if (pathname === "/authorize") {
      const [code, asked] = [randomUUID(), Object.fromEntries(searchParams)];
      this.#requests.set(code, asked);
      return response
        .writeHead(302, { location: `${asked.redirect_uri}?code=${code}&state=${asked.state}` })
        .end();
    }
    const documents = {
      "/.well-known/openid-configuration": () => ({
        issuer: this.url,
        jwks_uri: `${this.url}/keys`,
        authorization_endpoint: `${this.url}/authorize?realm=a`,
        token_endpoint: `${this.url}/token`,
      }),
      "/keys": () => ({ keys: [this.#keys.publicKey.export({ format: "jwk" })] }),
      "/token": async () => this.#redeem(request.headers, new URLSearchParams(await text(request))),
    };
    return response.end(JSON.stringify(await documents[pathname]?.()));
  }

  #redeem(headers, form) {
    const asked = this.#requests.get(form.get("code"));
    const isValid =
      this.#requests.delete(form.get("code")) &&
      headers.authorization === `Basic ${btoa("fleet:s3cret")}` &&
      asked.redirect_uri === form.get("redirect_uri") &&
      asked.code_challenge ===
        createHash("sha256").update(form.get("code_verifier")).digest("base64url");
    if (!isValid) return { error: "invalid_grant" };
    const exp = Math.floor(Date.now() / 1000) + this.lifeSeconds;
    const claims = {
      iss: this.url,
      aud: "fleet",
      sub: "ada",
      nonce: asked.nonce,
      exp,
      ...this.claims,
    };
    const signed = [{ alg: "RS256" }, claims]
      .map((it) => Buffer.from(JSON.stringify(it)).toString("base64url"))
      .join(".");
    return {
      id_token: `${signed}.${sign("sha256", signed, this.#keys.privateKey).toString("base64url")}`,
    };
  }
}
