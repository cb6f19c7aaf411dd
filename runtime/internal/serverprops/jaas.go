package serverprops

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
)

// Login is one SASL mechanism of one listener.
type Login struct{ Listener, Mechanism string }

// Key is the config with the login's JAAS entry, or "" for the zero Login.
func (l Login) Key() string {
	if l.Listener == "" {
		return ""
	}
	return strings.ToLower("listener.name." + l.Listener + "." + l.Mechanism + ".sasl.jaas.config")
}

var loginModules = map[string]string{
	"PLAIN": "PlainLoginModule", "SCRAM-SHA-256": "ScramLoginModule", "SCRAM-SHA-512": "ScramLoginModule",
	"GSSAPI": "Krb5LoginModule", "OAUTHBEARER": "OAuthBearerLoginModule",
}

// FillJAAS gives each login without an entry in configs the one from the JAAS file that
// the system properties name: from the section LISTENER.KafkaServer, else KafkaServer.
func FillJAAS(configs map[string]string, logins []Login, system jaas.Properties) error {
	logins = slices.DeleteFunc(slices.Clone(logins), func(l Login) bool { return l.Listener == "" || configs[l.Key()] != "" })
	if len(logins) == 0 {
		return nil
	}
	file, err := jaas.Load(system)
	if err != nil {
		return err
	}
	for _, l := range logins {
		section := strings.ToLower(l.Listener) + ".KafkaServer"
		if _, own := file[section]; !own {
			section = "KafkaServer"
		}
		var entry jaas.Entry
		for _, e := range slices.Backward(file[section]) { // of several entries, the first one's options win
			switch {
			case !slices.Contains(slices.Collect(maps.Values(loginModules)), e.Class()):
				return fmt.Errorf("%s: section %s has a login module that is not Kafka's own or Krb5LoginModule; Java plug-ins cannot be loaded", system[jaas.FileProperty], section)
			case e.Class() != loginModules[strings.ToUpper(l.Mechanism)]:
			case entry.Module == "":
				entry = jaas.Entry{Module: e.Module, Flag: e.Flag, Options: maps.Clone(e.Options)}
			default:
				entry.Module = e.Module
				maps.Copy(entry.Options, e.Options)
			}
		}
		if entry.Module != "" {
			configs[l.Key()] = jaasText(entry)
		}
	}
	return nil
}

var jaasEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`)

// jaasText writes e as a value of sasl.jaas.config.
func jaasText(e jaas.Entry) string {
	text := e.Module + " " + e.Flag
	for _, name := range slices.Sorted(maps.Keys(e.Options)) {
		text += ` "` + jaasEscapes.Replace(name) + `"="` + jaasEscapes.Replace(e.Options[name]) + `"`
	}
	return text + ";"
}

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
