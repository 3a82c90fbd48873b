//! The page `/metrics` for Prometheus (`PrometheusMetricsProvider.start`, `MetricsServlet`).

use std::sync::Arc;

use crate::common::config::PrometheusSettings;
use crate::common::net_utils::{HostPort, listen};
use crate::http::{HttpServer, HttpSettings, Request, Response, Service, refuse_method};
use crate::metrics::ServerMetrics;
use crate::metrics::prometheus::{CONTENT_TYPE, Exports, page};

/// The name of its threads.
const THREAD_NAME: &str = "MetricsPage";
/// Scrapers come one by one.
const CONNECTIONS_MAX: usize = 16;
const BACKLOG: i32 = 50;

/// Serves the metrics until it is dropped.
///
/// Errors: the address is wrong or taken.
pub(super) fn start(
    settings: &PrometheusSettings,
    tick_time_ms: i32,
    metrics: &Arc<ServerMetrics>,
) -> std::io::Result<HttpServer> {
    let (jvm_info, jmx_names) = (settings.export_jvm_info, settings.has_jmx_names);
    metrics.use_prometheus(Exports { jvm_info, jmx_names, tick_time_ms });
    let (host, port) = (&settings.http_host, settings.http_port.unwrap_or_default());
    let address = HostPort::new(host, port).resolve()?;
    let listener = listen(address, BACKLOG, |_| Ok(()))?;
    let limits = HttpSettings { connections_max: CONNECTIONS_MAX, ..HttpSettings::default() };
    let service = Arc::new(MetricsPage(Arc::clone(metrics)));
    let server = HttpServer::start(THREAD_NAME, listener, limits, service)?;
    log::info!(
        "Started /metrics HTTP endpoint at host: {host}, port: {}, exportJvmInfo: {}",
        server.address().port(),
        settings.export_jvm_info
    );
    Ok(server)
}

struct MetricsPage(Arc<ServerMetrics>);

impl Service for MetricsPage {
    fn answer(&self, request: &mut Request<'_>) -> Response {
        if request.method() != "TRACE" && request.path() != "/metrics" {
            return Response::status_page(404);
        }
        if let Some(refusal) = refuse_method(request, &["GET", "POST"]) {
            return refusal;
        }
        let names: Vec<&str> = request.parameters("name[]").collect();
        Response::new(200, CONTENT_TYPE, page(&self.0.families(), &names))
    }
}
