//! An HTTP client that sends only GET requests to one address, with a timeout and a size limit.
//!
//! It follows no redirect and uses no proxy, so credentials reach only that address. Its errors
//! never quote credentials or a response.

use std::{env, fs, sync::Arc, time::Duration};

use base64::{Engine, engine::general_purpose::STANDARD};
use percent_encoding::percent_decode_str;
use ureq::{
    Agent,
    config::Config,
    http::Uri,
    tls::{Certificate, ClientCert, PemItem, PrivateKey, RootCerts, TlsConfig, parse_pem},
    unversioned::{
        resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver},
        transport::{DefaultConnector, NextTimeout},
    },
};

use crate::MAX_INPUT_BYTES;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns an environment variable, unless it is empty.
pub fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

/// Returns a boolean variable, in the syntax of Go's `strconv.ParseBool`.
fn flag(name: &str) -> Result<Option<bool>, String> {
    let parse = |value: String| match value.to_lowercase().as_str() {
        "1" | "t" | "true" => Ok(true),
        "0" | "f" | "false" => Ok(false),
        _ => Err(format!("{name} must be true or false")),
    };
    variable(name).map(parse).transpose()
}

/// Returns the content of the file that a variable names.
fn file(name: &str) -> Result<Option<Vec<u8>>, String> {
    let read = |path| fs::read(path).map_err(|error| format!("cannot read {name}: {error}"));
    variable(name).map(read).transpose()
}

/// A response with any status.
pub struct Response {
    pub status: u16,
    pub text: String,
    /// Whether Consul says that ACLs removed some results.
    pub is_filtered: bool,
}

/// A client for one address.
pub struct Client {
    /// The address without credentials, for messages.
    pub address: String,
    /// The start of each request's URL.
    base: String,
    /// The address's query string, which may contain credentials.
    query: String,
    agent: Agent,
    headers: Vec<(&'static str, String)>,
}

impl Client {
    /// Creates a client. With `is_consul`, it honors the Consul CLI's environment variables.
    pub fn new(address: &str, is_consul: bool) -> Result<Self, String> {
        let (scheme, rest) = address.split_once("://").unwrap_or(("http", address));
        let needs_tls = is_consul && flag("CONSUL_HTTP_SSL")? == Some(true);
        let scheme = match scheme {
            "http" if !needs_tls => "http",
            "http" | "https" => "https",
            _ => return Err("only http:// and https:// addresses are supported".to_owned()),
        };
        let invalid = || "invalid address; expected a URL such as http://127.0.0.1:8500".to_owned();
        let uri: Uri = format!("{scheme}://{rest}").parse().map_err(|_| invalid())?;
        let authority = uri.authority().ok_or_else(invalid)?.as_str();
        let (user, host) = authority.rsplit_once('@').unwrap_or(("", authority));
        let port = uri.port_u16().map(|port| format!(":{port}")).unwrap_or_default();
        // A password with a slash would look like a port and a path.
        if uri.path_and_query().is_some_and(|path| path.as_str().contains('@'))
            || host != format!("{}{port}", uri.host().unwrap_or_default())
        {
            return Err(invalid());
        }
        let path = uri.path().trim_end_matches('/');
        let address = format!("{scheme}://{host}{path}");

        let consul = |name| variable(name).filter(|_| is_consul);
        let user = percent_decode_str(user).decode_utf8_lossy().into_owned();
        let user = Some(user).filter(|user| !user.is_empty());
        let user = user.or_else(|| consul("CONSUL_HTTP_AUTH")).map(|user| {
            let pair = if user.contains(':') { user } else { user + ":" };
            ("Authorization", format!("Basic {}", STANDARD.encode(pair)))
        });
        let from_file = if is_consul { file("CONSUL_HTTP_TOKEN_FILE")? } else { None };
        let token = from_file.map(|token| String::from_utf8_lossy(&token).into_owned());
        let token = token.or_else(|| consul("CONSUL_HTTP_TOKEN"));
        let token = token.map(|token| ("X-Consul-Token", token.trim().to_owned()));

        let config = Agent::config_builder()
            .http_status_as_error(false)
            .max_redirects(0)
            .proxy(None)
            .timeout_connect(Some(CONNECT_TIMEOUT))
            .timeout_global(Some(REQUEST_TIMEOUT))
            .user_agent(concat!("wavetank/", env!("CARGO_PKG_VERSION")));
        let config = if scheme == "https" { config.tls_config(tls(is_consul)?) } else { config };
        let resolver = Fixed(address.parse().map_err(|_| invalid())?);
        // The certificate is checked against the name in the URL.
        let base = match consul("CONSUL_TLS_SERVER_NAME").filter(|_| scheme == "https") {
            Some(name) => format!("https://{name}{port}{path}"),
            None => address.clone(),
        };
        Ok(Self {
            address,
            base,
            query: uri.query().map(|query| format!("?{query}")).unwrap_or_default(),
            agent: Agent::with_parts(config.build(), DefaultConnector::new(), resolver),
            headers: user.into_iter().chain(token).collect(),
        })
    }

    /// Requests `path` below the address.
    pub fn get(&self, path: &str, query: &[(&str, &str)]) -> Result<Response, String> {
        let request = self.agent.get(format!("{}{path}{}", self.base, self.query));
        let request = request.query_pairs(query.iter().copied());
        let request = request.header("Accept", "application/json, text/plain");
        let request = self.headers.iter().fold(request, |r, (name, value)| r.header(*name, value));
        let mut response = request.call().map_err(describe)?;
        let is_filtered = response.headers().get("X-Consul-Results-Filtered-By-ACLs");
        let is_filtered = is_filtered.is_some_and(|value| value == "true");
        let body = response.body_mut().with_config().limit(MAX_INPUT_BYTES).read_to_vec();
        let text = String::from_utf8_lossy(&body.map_err(describe)?).into_owned();
        Ok(Response { status: response.status().as_u16(), text, is_filtered })
    }
}

/// Resolves every name to the addresses of one URL.
#[derive(Debug)]
struct Fixed(Uri);

impl Resolver for Fixed {
    fn resolve(
        &self,
        _: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, ureq::Error> {
        DefaultResolver::default().resolve(&self.0, config, timeout)
    }
}

fn certificates(pem: &[u8]) -> Vec<Certificate<'static>> {
    let certificate = |item| match item {
        Ok(PemItem::Certificate(certificate)) => Some(certificate),
        _ => None,
    };
    parse_pem(pem).filter_map(certificate).collect()
}

fn tls(is_consul: bool) -> Result<TlsConfig, String> {
    #[allow(deprecated, reason = "the alternative adds minutes to the build")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = TlsConfig::builder().unversioned_rustls_crypto_provider(provider);
    let system = || {
        let found = rustls_native_certs::load_native_certs().certs;
        found.iter().map(|der| Certificate::from_der(der).to_owned()).collect::<Vec<_>>()
    };
    if !is_consul {
        return Ok(config.root_certs(RootCerts::new_with_certs(&system())).build());
    }
    let roots = match (file("CONSUL_CACERT")?, variable("CONSUL_CAPATH")) {
        (Some(pem), _) => certificates(&pem),
        (None, Some(path)) => {
            let files =
                fs::read_dir(path).map_err(|e| format!("cannot read CONSUL_CAPATH: {e}"))?;
            let files = files.filter_map(|entry| fs::read(entry.ok()?.path()).ok());
            files.flat_map(|pem| certificates(&pem)).collect()
        }
        (None, None) => system(),
    };
    let client = match (file("CONSUL_CLIENT_CERT")?, file("CONSUL_CLIENT_KEY")?) {
        (None, None) => None,
        (Some(chain), Some(key)) if !certificates(&chain).is_empty() => {
            let key = PrivateKey::from_pem(&key)
                .map_err(|_| "CONSUL_CLIENT_KEY is not a private key in PEM format")?;
            Some(ClientCert::new_with_certs(&certificates(&chain), key))
        }
        _ => return Err("set both CONSUL_CLIENT_CERT and CONSUL_CLIENT_KEY to PEM files".into()),
    };
    let config = config.disable_verification(flag("CONSUL_HTTP_SSL_VERIFY")? == Some(false));
    Ok(config.root_certs(RootCerts::new_with_certs(&roots)).client_cert(client).build())
}

fn describe(error: ureq::Error) -> String {
    use ureq::Error;
    let why = match error {
        Error::BodyExceedsLimit(_) => {
            return format!("the response exceeds {} MB", MAX_INPUT_BYTES >> 20);
        }
        Error::Timeout(_) => "the request timed out".to_owned(),
        Error::HostNotFound => "unknown host".to_owned(),
        Error::Io(error) => error.to_string(),
        Error::Rustls(error) => error.to_string(),
        Error::Http(_) | Error::BadUri(_) => return "invalid address or token".to_owned(),
        _ => "no valid HTTP response".to_owned(),
    };
    if why.to_lowercase().contains("certificate") {
        format!("{why}; check CONSUL_CACERT, CONSUL_CLIENT_CERT and CONSUL_TLS_SERVER_NAME")
    } else {
        format!("{why}; check the address, and whether it needs http:// or https://")
    }
}
