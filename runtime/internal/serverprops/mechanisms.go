package serverprops

import (
	"strings"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
)

// DropUnusableMechanisms takes from a SASL listener the mechanisms that could verify nobody, with
// a warning. If none would be left it changes nothing, and the listener's own check says what is
// missing. It needs the JAAS entries in p. r may be nil.
func (r *Report) DropUnusableMechanisms(p security.Props) {
	list, key, _ := p.Lookup("sasl.enabled.mechanisms")
	var usable, flaws []string
	for _, mechanism := range configs.Members(strings.ToUpper(list)) {
		if flaw := mechanismFlaw(p, mechanism); flaw != "" {
			flaws = append(flaws, "listener "+p.Listener+" does not offer "+mechanism+": "+flaw)
		} else {
			usable = append(usable, mechanism)
		}
	}
	if r.Line(key) == nil || len(usable) == 0 || len(flaws) == 0 {
		return
	}
	p.Configs[p.Prefixed("sasl.enabled.mechanisms")] = strings.Join(usable, ",")
	for _, flaw := range flaws {
		r.add(r.Line(key), Noted, codeDiffers, topologies.Warning, flaw, "")
	}
}

func mechanismFlaw(p security.Props, mechanism string) string {
	lacks := func(key string) bool {
		value, _, _ := p.LookupMechanism(mechanism, key)
		return value == ""
	}
	switch {
	case mechanism == "OAUTHBEARER" && lacks("sasl.oauthbearer.jwks.endpoint.url"):
		return "unsigned tokens are not accepted; set sasl.oauthbearer.jwks.endpoint.url"
	case mechanism == "GSSAPI" && lacks("sasl.jaas.config"):
		return "no JAAS entry names a keytab"
	}
	return ""
}
