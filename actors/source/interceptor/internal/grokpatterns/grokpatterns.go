// Package grokpatterns has the standard patterns of grok. They match what those of Logstash match
// in its ECS mode; TestGrokAgreesWithLogstash in package interceptor compares them.
//
// Most are go-grok's, with its field names. Its matcher is not used: that allocates a map for each
// line, and has no look-around. Look-around here has a fixed length, and no group is atomic, so
// that matching stays linear.
package grokpatterns

import (
	"maps"
	"regexp"
	"strings"
	"sync"

	"github.com/elastic/go-grok/patterns"
)

// Standard returns the definitions by their names. The caller must not change them.
var Standard = sync.OnceValue(func() map[string]string {
	all := map[string]string{}
	for _, set := range []map[string]string{
		patterns.Default, patterns.AWS, patterns.Bind9, patterns.Bro, patterns.Exim, patterns.Firewalls, patterns.HAProxy,
		patterns.Httpd, patterns.Java, patterns.Junos, patterns.Maven, patterns.MCollective, patterns.MongoDB,
		patterns.PostgreSQL, patterns.Rails, patterns.Redis, patterns.Ruby, patterns.Squid, patterns.Syslog,
		replacements, bacula(), nagios(), zeek(),
	} {
		maps.Copy(all, set)
	}
	for name, pairs := range edits {
		all[name] = strings.NewReplacer(pairs...).Replace(all[name])
	}
	all["IPV4"] = `(?<!\d)` + all["IPV4"] + `(?!\d)`
	// A NUMBER may have a fraction, which an int cannot hold.
	wholeNumber := regexp.MustCompile(`(%\{NUMBER:[\w.]+):(?:int|long)\}`)
	for name, text := range all {
		text = strings.ReplaceAll(text, "___", ".") // the library's dot in the name of a group
		all[name] = wholeNumber.ReplaceAllString(text, "$1:auto}")
	}
	return all
})

// replacements stand in for the library's definitions.
var replacements = map[string]string{
	// A number neither begins nor ends within another.
	"BASE10NUM":   `(?<![\d.+-])[+-]?(?:\d+(?:\.\d+|(?!\.\d))|\.\d+)(?!\d)`,
	"BASE16NUM":   `(?<!\p{XDigit})[+-]?(?:0x)?\p{XDigit}+`,
	"BASE16FLOAT": `\b(?<![\p{XDigit}.])[+-]?(?:0x)?(?:\p{XDigit}+(?:\.\p{XDigit}*)?|\.\p{XDigit}+)\b`,

	"QUOTEDSTRING":   `(?<!\\)(?:` + quoted(`"`) + `|` + quoted(`'`) + `|` + quoted("`") + `)`,
	"EMAILLOCALPART": atomCharacter + `{1,64}(?:\.` + atomCharacter + `{1,62})*`,
	"URN":            `urn:[0-9A-Za-z][0-9A-Za-z-]{0,31}:(?:[\w()+,.:=@;$!*'/?#-]|%[0-9A-Fa-f]{2})+`,
	"WINPATH":        `(?:[A-Za-z]+:|\\)\\[^?*]*`,
	"UNIXPATH":       `/[\p{L}\p{Nl}\p{M}\p{Nd}_/%!$@:.,+~-]*`,
	"URIPATH":        `/[\w/$.+!*'(){},~:;=@#%&-]*`,
	"RUUID":          `\p{XDigit}{32}`,
	"LOGLEVEL": inEitherCase("alert", "trace", "debug", "notice", "info?(?:rmation)?", "warn?(?:ing)?", "err?(?:or)?",
		"crit?(?:ical)?", "fatal", "severe", "emerg(?:ency)?"),

	// English and German.
	"MONTH": `\b(?:[Jj](?:an(?:uary?)?|un[ei]?|ul[yi]?)|[Ff]eb(?:ruary?)?|[Mm](?:[aä]?r(?:ch|z)?|a[yi]?)|[Aa](?:pr(?:il)?|ug(?:ust)?)|` +
		`[Ss]ep(?:tember)?|[Oo][ck]?t(?:ober)?|[Nn]ov(?:ember)?|[Dd]e[cz](?:ember)?)\b`,
	// Logstash tries the shorter numbers first, and so may take 1 of the month 12, or 6 of the second 60.
	"MONTHNUM":    `1[0-2]|0?[1-9]`,
	"SECOND":      `(?:60|[0-5]?\d)(?:[:.,]\d+)?`,
	"MONTHNUM2":   `1[0-2]|0[1-9]`,
	"TIME":        `%{HOUR}:%{MINUTE}:%{SECOND}(?!\d)`,
	"HAPROXYTIME": `%{TIME}`,
	"TZ":          `[ACEMP][DS]T|UTC`,

	"SYSLOGPROG":     `%{PROG:process.name}(?:\[%{POSINT:process.pid:int}\])?`,
	"SYSLOGFACILITY": `<%{NONNEGINT:log.syslog.facility.code:int}.%{NONNEGINT:log.syslog.priority:int}>`,
	"SYSLOGPAMSESSION": `%{SYSLOGBASE} (?<message>%{WORD:system.auth.pam.module}\(%{DATA:system.auth.pam.origin}\): ` +
		`session %{WORD:system.auth.pam.session_state} for user %{USERNAME:user.name}.*)`,

	"CLOUDFRONT_EDGE_LOCATION": `[A-Z]{3}\d\d?(?:-[A-Z\d]{2})?`,
	"IPTABLES4_FRAG":           `(?:(?<= )(?:CE|[DM]F))?`,
	"MONGO_QUERY":              `\{ .* \}(?= ntoreturn:)`,
	"CISCOFW106023": `%{CISCO_ACTION:cisco.asa.outcome} (?:protocol )?%{WORD:cisco.asa.network.transport} ` +
		`src %{CISCO_SRC_HOST_PORT_USER} dst %{CISCO_DST_HOST_PORT_USER} ` +
		`(?:\(type %{INT:cisco.asa.icmp_type:int}, code %{INT:cisco.asa.icmp_code:int}\) )?` +
		`by access-group "?%{DATA:cisco.asa.rule_name}"? \[%{DATA:metadata.cisco.asa.hashcode1}, %{DATA:metadata.cisco.asa.hashcode2}\]`,
}

// edits have, for a definition of the library, texts in it and what replaces each.
var edits = map[string][]string{
	"DAY":                {`\b`, ``},
	"URI":                {`%{URIHOST}`, `%{URIHOST}?`},
	"DATESTAMP_EVENTLOG": {`MONTHNUM`, `MONTHNUM2`},

	"BIND9_DNSTYPE":                  {`|IN)`, `)`},
	"BIND9_QUERYLOG":                 {`bing.`, `bind.`},
	"CISCO_TAGGED_SYSLOG":            {`^`, `(?m:^)`},
	"CISCOFW602303_602304":           {`SPI=`, `SPI=\s?`, `user=`, `user=\s?`},
	"CISCOFW733100":                  {`\\s*%{DATA:[`, `\[\s*%{DATA:`},
	"CLOUDFRONT_ACCESS_LOG":          {`WORD:aws.cloudfront.x_edge_location`, `CLOUDFRONT_EDGE_LOCATION:aws.cloudfront.x_edge_location`},
	"EXIM_MESSAGE_ARRIVAL":           {`[a-z:]) )`, `[a-z:] ))`},
	"EXIM_REMOTE_HOST":               {`\(%{NOTSPACE:source.host.name}\)`, `%{NOTSPACE:source.host.name}`},
	"HTTPD24_ERRORLOG":               {`\)?%{DATA`, `\)%{DATA`},
	"HAPROXYCAPTUREDREQUESTHEADERS":  {`-|`, ``},
	"HAPROXYCAPTUREDRESPONSEHEADERS": {`-|`, ``},
	"IPTABLES":                       {`A-Fa-f0-9`, `\p{XDigit}`},
	"MONGO_SLOWQUERY":                {`\{ %{MONGO_QUERY_CONTENT:db.mongodb.query.original} \}`, `%{MONGO_QUERY:db.mongodb.query.original}`},

	"CISCOFW302013_302014_302015_302016": {`name?}`, `name}`},
}

// atomCharacter may stand between the dots of a mail address (RFC 5322).
const atomCharacter = "[\\w!#$%&'*+/=?^`{|}~-]"

// quoted matches a text between two of mark, in which a backslash escapes.
func quoted(mark string) string {
	plain := `[^\\` + mark + `]*`
	return mark + plain + `(?:\\.` + plain + `)*` + mark
}

// inEitherCase matches each word in lower case, with a capital, and in upper case.
func inEitherCase(words ...string) string {
	var forms []string
	for _, word := range words {
		upper := strings.ToUpper(word)
		forms = append(forms, "["+upper[:1]+word[:1]+"]"+word[1:], upper)
	}
	return strings.Join(forms, "|")
}

// anyOf matches the first of the named patterns that fits.
func anyOf(names []string) string { return `(?:%{` + strings.Join(names, `}|%{`) + `})` }
