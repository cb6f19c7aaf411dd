package serverprops

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
)

// unapplied is a line or a variable that the node cannot follow. It stops the start if running
// without it would weaken a protection that is in use, or lose data. Otherwise it is a warning.
// What is in use is known only once the listeners are.
type unapplied struct {
	line *Line
	// key is the config that the line sets, or was meant to set. It is "" if the line asks for nothing.
	key                 string
	code, message, hint string
}

// anySecurityKey is a config that bears on both TLS and SASL.
const anySecurityKey = "security.providers"

var (
	// guardsData matches the configs whose default may delete or lose records that another value keeps.
	guardsData = regexp.MustCompile(`^(log\.retention\.(ms|minutes|hours)|log\.cleanup\.policy|log\.cleaner\.(delete\.retention|min\.compaction\.lag)\.ms|` +
		`offsets\.retention\.minutes|.*\.replication\.factor|min\.insync\.replicas|delete\.topic\.enable)$`)
	// guardsRequests matches the configs that restrict clients whatever their protocol.
	guardsRequests = regexp.MustCompile(`^(authorizer\.|principal\.|client\.quota\.callback|max\.connection)|\.policy\.class\.name$`)
	guardsLogins   = regexp.MustCompile(`^(sasl\.|delegation\.|connections\.max\.reauth)`)
	// openByDefault matches the configs whose absence lets more clients in, so that nobody notices a
	// misspelling. Without any other security config, logins fail.
	openByDefault = regexp.MustCompile(`^(authorizer\.class\.name|ssl\.(client\.auth|crl\.location|enabled\.protocols|cipher\.suites)|` +
		`sasl\.enabled\.mechanisms|connections\.max\.reauth\.ms)$`)

	// choosesProtocol matches the configs without which the listeners are PLAINTEXT.
	choosesProtocol = regexp.MustCompile(`^((advertised\.)?listeners|listener\.security\.protocol\.map)$`)
	securedProtocol = regexp.MustCompile(`(?i)\b(SSL|SASL_SSL|SASL_PLAINTEXT)(://|,|$)`)

	listenerPrefix = regexp.MustCompile(`^listener\.name\.([^.]+)\.(?:(gssapi|oauthbearer|plain|scram-sha-256|scram-sha-512)\.)?`)
)

// splitKey takes [listener.name.LISTENER.[MECHANISM.]]CONFIG apart. The first two are in upper case.
func splitKey(key string) (listener, mechanism, config string) {
	match := listenerPrefix.FindStringSubmatch(key)
	if match == nil {
		return "", "", key
	}
	return strings.ToUpper(match[1]), strings.ToUpper(match[2]), key[len(match[0]):]
}

func (r *Result) cannotApply(l *Line, key, code, message, hint string) {
	r.unapplied = append(r.unapplied, unapplied{l, key, code, message, hint})
}

// reportUnapplied makes an error or a warning of each unapplied line.
func (t *translation) reportUnapplied(e endpoints) {
	for _, u := range t.unapplied {
		switch {
		case t.protects(u.key, e):
			t.add(u.line, Unsupported, u.code, topologies.Error, u.message, u.hint)
		case u.code == codeUnknown:
			t.add(u.line, Unknown, codeUnknown, topologies.Warning, u.message+"; Apache Kafka ignores it too", u.hint)
		default:
			t.add(u.line, NoEffect, codeDiffers, topologies.Warning, u.message, "the node runs without the line")
		}
	}
}

// protects reports whether key guards data, or belongs to a protection that is in use.
func (t *translation) protects(key string, e endpoints) bool {
	listener, mechanism, config := splitKey(key)
	uses := t.uses(e)
	if _, listens := find(e.listen, listener); listens || listener != "" && listener == e.controller {
		uses["ssl"] = e.protocols[listener].TLS() || t.given("kafka")
		uses["sasl"] = e.protocols[listener].SASL() && t.offers(listener, mechanism) || t.given("kafka")
	} else if listener != "" && listener != "HTTP" && !t.given("kafka") { // HTTP is the admin API
		return false
	}
	c, known := configs.Broker.Find(config)
	switch {
	case strings.HasPrefix(config, "ssl."):
		return uses["ssl"] && config != "ssl.endpoint.identification.algorithm" // its default is the strictest
	case choosesProtocol.MatchString(config):
		return !uses["ssl"] && !uses["sasl"]
	case known && c.Passive:
		return false
	case guardsLogins.MatchString(config):
		return uses["sasl"] || t.given("http-admins") || t.given("http-readers")
	case config == anySecurityKey:
		return uses["ssl"] || uses["sasl"]
	}
	return guardsRequests.MatchString(config) || guardsData.MatchString(config)
}

// mayProtect reports whether key restricts clients under some choice of listeners.
func mayProtect(key string) bool {
	_, _, config := splitKey(key)
	return configs.IsSecurity(config) || guardsRequests.MatchString(config)
}

// offers reports whether a SASL listener has the mechanism. "" is any.
func (t *translation) offers(listener, mechanism string) bool {
	enabled := security.Props{Configs: t.values, Listener: listener}.Get("sasl.enabled.mechanisms")
	enabled = cmp.Or(enabled, "GSSAPI") + "," + t.in.Given["sasl-mechanisms"]
	return mechanism == "" || slices.Contains(configs.Members(strings.ToUpper(enabled)), mechanism)
}

// lostRestriction returns key if a misspelt line was meant to restrict clients by it, and no
// other line does the same. Otherwise it returns "".
func (t *translation) lostRestriction(key, value string) string {
	_, _, config := splitKey(key)
	restricts := openByDefault.MatchString(config) || choosesProtocol.MatchString(config) && securedProtocol.MatchString(value)
	if !restricts || value == "" || strings.EqualFold(value, "none") || t.values[key] == value {
		return ""
	}
	return key
}
