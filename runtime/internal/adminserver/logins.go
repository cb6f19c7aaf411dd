package adminserver

import "github.com/sluicehq/sluice/runtime/internal/nodestats"

var (
	saslLogins  = desc("sluice_sasl_logins_total", "SASL logins, re-authentications included, by result: ok or failed.", "node", "result")
	saslReauth  = desc("sluice_sasl_reauthentications_total", "Successful re-authentications.", "node")
	saslExpired = desc("sluice_sasl_expired_sessions_total", "Connections closed because their session had expired, or their password or token was withdrawn.", "node")
	saslDropped = desc("sluice_sasl_dropped_connections_total", "Connections closed for not logging in in time, or because too many had not.", "node")
	saslPending = desc("sluice_sasl_pending_connections", "Open connections that have not logged in yet.", "node")
)

func (m meter) logins(node string, l *nodestats.Logins) {
	if l == nil {
		return
	}
	m.counter(saslLogins, l.Succeeded, node, "ok")
	m.counter(saslLogins, l.Failed, node, "failed")
	m.counter(saslReauth, l.Reauthenticated, node)
	m.counter(saslExpired, l.Expired, node)
	m.counter(saslDropped, l.Dropped, node)
	m.gauge(saslPending, float64(l.Pending), node)
}
