package daemon

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
)

// checkSecurityIsUsed refuses a TLS or SASL config that no listener reads: its owner
// believes in a protection that is off. A server.properties may have such leftovers, as in Kafka.
func checkSecurityIsUsed(c config.Node) error {
	listeners, err := c.Kafka.Listeners()
	if err != nil || c.ServerProperties != nil {
		return err
	}
	// The admin API has its users from the SASL configs, also without a Kafka listener.
	tls := map[string]bool{"": c.HTTPAccess.TLS, httpauth.Listener: c.HTTPAccess.TLS}
	sasl := map[string]bool{"": len(listeners) == 0 || len(c.HTTPAccess.Admins)+len(c.HTTPAccess.Readers) > 0, httpauth.Listener: true}
	for _, l := range listeners {
		name := strings.ToLower(security.ListenerName(l.Name))
		tls[name], tls[""] = l.Protocol.TLS(), tls[""] || l.Protocol.TLS()
		sasl[name], sasl[""] = l.Protocol.SASL(), sasl[""] || l.Protocol.SASL()
	}
	sasl[""] = sasl[""] || c.Kafka.Configs["listener.name."+httpauth.Listener+".sasl.enabled.mechanisms"] != ""
	for _, name := range slices.Sorted(maps.Keys(c.Kafka.Configs)) {
		listener, key, who := "", name, "no listener"
		if rest, own := strings.CutPrefix(name, "listener.name."); own {
			listener, key, _ = strings.Cut(rest, ".")
			who = fmt.Sprintf("no listener called %q", listener)
		}
		switch {
		case !configs.IsSecurity(name):
		case strings.HasPrefix(key, "ssl.") && !tls[listener]:
			return fmt.Errorf("%s is set, but %s uses TLS; remove it, or listen on SSL://HOST:PORT or SASL_SSL://HOST:PORT", name, who)
		case strings.Contains(key, "sasl.") && !sasl[listener]:
			return fmt.Errorf("%s is set, but %s uses SASL; remove it, or listen on SASL_SSL://HOST:PORT", name, who)
		}
	}
	return nil
}

// securityWarnings names the gaps in a node that is otherwise secured.
func securityWarnings(c config.Node) (warnings []string) {
	listeners, _ := c.Kafka.Listeners() // configure reports the error
	acls := c.Kafka.Configs["authorizer.class.name"] != ""
	if !acls && len(listeners) > 0 && c.Kafka.Configs["super.users"] != "" {
		warnings = append(warnings, "super users are set, but ACLs are off, so every Kafka client may do everything; add --acls")
	}
	secured := acls || slices.ContainsFunc(listeners, func(l config.Listener) bool { return l.Protocol.SASL() })
	if secured && c.Cluster.Listen != "" && !c.Cluster.Authenticated() {
		warnings = append(warnings, fmt.Sprintf("whoever reaches %s can join as a node and bypass logins and ACLs; set --cluster-key, or use TLS between nodes", c.Cluster.Listen))
	}
	return warnings
}

// AuditReport describes an audit log whose hash chain is intact.
type AuditReport audit.Report

// VerifyAuditLog checks the hash chain of the audit log at path, with its rotated files.
// Each of the anchors must be the hash of one of its lines.
func VerifyAuditLog(path string, anchors ...string) (AuditReport, error) {
	report, err := audit.Verify(path, anchors...)
	return AuditReport(report), err
}

// checkKafkaBinds refuses a Kafka listener that other machines can reach, unless it
// authenticates its clients without exposing their passwords.
func checkKafkaBinds(c config.Node) error {
	listeners, err := c.Kafka.Listeners()
	if err != nil || c.InsecurePublic || c.Kafka.AllowPublic {
		return err
	}
	for _, l := range listeners {
		flaw, remedy := weakness(l.Protocol, security.Props{Configs: c.Kafka.Configs, Listener: security.ListenerName(l.Name)})
		if flaw != "" && config.CheckBind("", l.Listen, false) != nil {
			what := "--kafka"
			if l.Name != "" {
				what = "listener " + l.Name
			}
			return fmt.Errorf("%s: %s can be reached from other machines and %s; bind 127.0.0.1, %s, or pass --insecure-public", what, l.Listen, flaw, remedy)
		}
	}
	return nil
}

// weakness says why a listener is unfit for a shared network, and what would fix that.
func weakness(protocol security.Protocol, p security.Props) (flaw, remedy string) {
	switch protocol {
	case security.Plaintext:
		return "has no authentication", "use SASL_SSL (see sluice security init)"
	case security.SSL:
		if !strings.EqualFold(strings.TrimSpace(p.Get("ssl.client.auth")), "required") {
			return "has no authentication", "set ssl.client.auth=required or use SASL_SSL"
		}
	case security.SASLPlaintext:
		mechanisms := configs.Members(strings.ToUpper(p.Get("sasl.enabled.mechanisms")))
		if slices.Contains(mechanisms, "PLAIN") {
			return "takes PLAIN passwords without TLS", "use SASL_SSL or SCRAM"
		}
		if slices.Contains(mechanisms, "OAUTHBEARER") {
			return "takes bearer tokens without TLS", "use SASL_SSL"
		}
	}
	return "", ""
}

// overTLS matches a URL whose server's certificate is verified.
var overTLS = regexp.MustCompile(`(?i)^\s*(?:(?:https|swebhdfs|s3[an]?)://|jdbc:.*(?:verify|ssl=true))`)

// uncheckedServers refuses each component that would verify a server without the revocation
// checks that Java's system properties ask for.
func uncheckedServers(t *topologies.Topology, properties map[string]string) (faults []topologies.Fault) {
	system := jaas.FromEnvironment(os.Getenv)
	if maps.Copy(system, properties); !trust.RevocationAsked(system) {
		return nil
	}
	for _, a := range t.Agents {
		for i, c := range slices.Concat(a.Sinks, a.Sources, a.Channels) {
			values := c.Settings.Values()
			for name, v := range values {
				hint, text := "remove the option: this component checks no revocation", strings.ToUpper(strings.TrimSpace(v.Text))
				switch prefix, kafka := strings.CutSuffix(name, "security.protocol"); {
				case kafka && strings.HasSuffix(text, "SSL") && values[prefix+trust.CRLSetting].Text == "":
					hint = fmt.Sprintf("set %s%s to a file of CRLs, or remove the option", prefix, trust.CRLSetting)
				case overTLS.MatchString(text), i < len(a.Sinks) && name == "ssl" && text == "TRUE":
				default:
					continue
				}
				faults = append(faults, topologies.Fault{Code: "SL0309", Severity: topologies.Error, Agent: a.Name, Pos: v.Pos, Message: trust.ErrNoFetching.Error(), Hint: hint})
			}
		}
	}
	return faults
}
