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

// zeekTypes are the kinds of columns in Zeek's logs. @ is the field.
var zeekTypes = map[string]string{
	"text": `%{ZEEK_DATA:@}`, "any": `%{DATA:@}`, "word": `%{WORD:@}`, "id": `%{NOTSPACE:@}`, "bool": `%{ZEEK_BOOL:@}`,
	"int": `%{INT:@:int}`, "code": `%{POSINT:@:int}`, "flags": `%{NONNEGINT:@:int}`, "size": `%{NUMBER:@:int}`,
	"seconds": `%{NUMBER:@:float}`, "number": `%{NUMBER:@}`, "ip": `%{IP:@}`, "mac": `%{COMMONMAC:@}`,
	"set": `(?:\(empty\)|%{ZEEK_DATA:@})`,
}

// zeekColumns returns the pattern of columns, each written FIELD:TYPE. A field that begins with a
// dot is within zeek.LOG. A column may be unset, which is -, unless ! ends it.
func zeekColumns(log, columns string) string {
	var all []string
	for column := range strings.FieldsSeq(columns) {
		column, required := strings.CutSuffix(column, "!")
		field, typ, _ := strings.Cut(column, ":")
		if field[0] == '.' {
			field = "zeek." + log + field
		}
		pattern := strings.Replace(zeekTypes[typ], "@", field, 1)
		if !required {
			pattern = `(?:-|` + pattern + `)`
		}
		all = append(all, pattern)
	}
	return strings.Join(all, `\t`)
}

// zeekHosts is a set of addresses. The first goes to field, and several also to list.
func zeekHosts(field, list string) string {
	first := `%{IP:` + field + `}`
	return `-|` + first + `|(?<zeek.files.` + list + `>` + first + `(?:[\s,]%{IP})+)`
}

func zeek() map[string]string {
	const session = "timestamp:number! zeek.session_id:id! source.ip:ip! source.port:int! destination.ip:ip! destination.port:int! "
	return map[string]string{
		"ZEEK_BOOL": `%{BRO_BOOL}`,
		"ZEEK_DATA": `%{BRO_DATA}`,
		"ZEEK_HTTP": zeekColumns("http", session+`.trans_depth:int! http.request.method:word url.domain:text url.original:text
			http.request.referrer:text http.version:number user_agent.original:text .origin:text
			http.request.body.bytes:size http.response.body.bytes:size http.response.status_code:code .status_msg:any
			.info_code:code .info_msg:any .tags:set! url.username:text url.password:text .proxied:text
			.orig_fuids:text .orig_filenames:text http.request.mime_type:text .resp_fuids:text .resp_filenames:text http.response.mime_type:text`),
		"ZEEK_DNS": zeekColumns("dns", session+`network.transport:word! dns.id:int .rtt:seconds dns.question.name:text
			.qclass:int .qclass_name:text .qtype:int dns.question.type:text .rcode:int dns.response_code:text
			.AA:bool! .TC:bool! .RD:bool! .RA:bool! .Z:flags! .answers:text .TTLs:any .rejected:bool`),
		"ZEEK_CONN": zeekColumns("connection", session+`network.transport:word! network.protocol:text .duration:seconds
			.orig_bytes:int .resp_bytes:int .state:text .local_orig:bool .local_resp:bool .missed_bytes:int .history:text
			source.packets:int source.bytes:int destination.packets:int destination.bytes:int .tunnel_parents:text`) +
			`(?:\t` + zeekColumns("connection", "source.mac:mac destination.mac:mac") + `)?`,
		"ZEEK_FILES_TX_HOSTS": zeekHosts("server.ip", "tx_hosts"),
		"ZEEK_FILES_RX_HOSTS": zeekHosts("client.ip", "rx_hosts"),
		"ZEEK_FILES": zeekColumns("files", "timestamp:number! .fuid:id!") + `\t%{ZEEK_FILES_TX_HOSTS}\t%{ZEEK_FILES_RX_HOSTS}\t` +
			zeekColumns("files", `.session_ids:text .source:text .depth:int .analyzers:text file.mime_type:text file.name:text
			.duration:seconds .local_orig:text .is_orig:bool .seen_bytes:int file.size:int .missing_bytes:int .overflow_bytes:int
			.timedout:bool .parent_fuid:text file.hash.md5:text file.hash.sha1:text file.hash.sha256:text .extracted:text`) +
			`(?:\t` + zeekColumns("files", ".extracted_cutoff:bool .extracted_size:int") + `)?`,
	}
}
