package topologies

import (
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// transportHost matches a host without a scheme on Elasticsearch's transport port.
var transportHost = regexp.MustCompile(`(^|[\s,])[^\s,/]+:9300($|[\s,])`)

// elasticsearch warns of settings that mean something else than they seem to.
func (v *validator) elasticsearch(c *Component) {
	who := title(kinds.Sink, c.Name)
	rest := strings.EqualFold(strings.TrimSpace(c.Settings.String("client")), "rest")
	if transportHost.MatchString(c.Settings.String("hostNames")) && !rest {
		f := v.add("SL0351", Warning, c.place("hostNames"), 0, "%s: 9300 is Elasticsearch's transport port, so sluice uses the HTTP port 9200 instead", who)
		f.Hint, f.Flume = "write the HTTP port", "use the transport protocol on port 9300"
	}
	if strings.HasPrefix(strings.TrimSpace(c.Settings.String("indexName")), "%{") {
		f := v.add("SL0352", Warning, c.place("indexName"), 0, "%s: indexName begins with a header, so whoever sends events chooses among the cluster's indexes", who)
		f.Hint, f.Flume = "put a fixed prefix first, as in app-%{header}", "allow that too"
	}
}
