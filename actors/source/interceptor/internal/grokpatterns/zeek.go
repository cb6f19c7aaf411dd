package grokpatterns

import "strings"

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
