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
	"github.com/sluicehq/sluice/topologies"
)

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
