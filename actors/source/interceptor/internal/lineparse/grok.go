package lineparse

import (
	"fmt"
	"maps"
	"strings"
	"sync"

	"github.com/elastic/go-grok/patterns"
)

// standardPatterns are Elastic's, with the field names of ECS. Only the definitions are taken from
// the library: its matcher allocates a map for each line, and has no look-around.
var standardPatterns = sync.OnceValue(func() map[string]string {
	all := map[string]string{}
	for _, set := range []map[string]string{
		patterns.Default, patterns.AWS, patterns.Bind9, patterns.Bro, patterns.Exim, patterns.Firewalls, patterns.HAProxy,
		patterns.Httpd, patterns.Java, patterns.Junos, patterns.Maven, patterns.MCollective, patterns.MongoDB,
		patterns.PostgreSQL, patterns.Rails, patterns.Redis, patterns.Ruby, patterns.Squid, patterns.Syslog, corrections,
	} {
		maps.Copy(all, set)
	}
	// Without the boundaries, .*%{IP} would take 2.168.0.1 out of 192.168.0.1.
	all["IPV4"] = `\b` + all["IPV4"] + `\b`
	return all
})

// corrections replace the library's definitions where those lose a field, or refuse what Logstash reads.
var corrections = map[string]string{
	"SYSLOGPROG":     `%{PROG:process.name}(?:\[%{POSINT:process.pid:int}\])?`,
	"SYSLOGFACILITY": `<%{NONNEGINT:log.syslog.facility.code:int}\.%{NONNEGINT:log.syslog.priority:int}>`,
	"BASE10NUM":      `[+-]?(?:\d+(?:\.\d+)?|\.\d+)`,
	"MONTHNUM":       `1[0-2]|0?[1-9]`,
	"MONTHNUM2":      `1[0-2]|0[1-9]`,
	"SECOND":         `(?:60|[0-5]?\d)(?:[:.,]\d+)?`,
	"EMAILLOCALPART": `[\w.+=:%&'*/?^~!#$|{}-]+`,
	"URN":            `urn:[0-9A-Za-z][0-9A-Za-z-]{0,31}:(?:[\w()+,.:=@;$!*'/?#-]|%[0-9A-Fa-f]{2})+`,
	"WINPATH":        `(?:[A-Za-z]+:|\\)\\[^?*]*`,
	"SYSLOGPAMSESSION": `%{SYSLOGBASE} (?<message>%{WORD:system.auth.pam.module}\(%{DATA:system.auth.pam.origin}\): ` +
		`session %{WORD:system.auth.pam.session_state} for user %{USERNAME:user.name}.*)`,
	"UNIXPATH": `/[\w/%!$@:.,+~\x{80}-\x{10FFFF}-]*`,
	"URIPATH":  `/[\w/$.+!*'(){},~:;=@#%&-]*`,
}

// impliedType is the type of a field that states none. The standard patterns state one for each
// number that is a quantity, so their other numbers, such as http.version, stay text.
func impliedType(pattern string, standard bool) valueType {
	switch pattern {
	case "TIMESTAMP_ISO8601", "HTTPDATE", "SYSLOGTIMESTAMP", "HTTPDERROR_DATE", "DATESTAMP_RFC2822", "DATESTAMP_OTHER":
		return typeTime
	case "INT", "POSINT", "NONNEGINT", "NUMBER", "BASE10NUM", "BOOL":
		if !standard {
			return typeAuto
		}
	}
	return typeString
}

func unknownPattern(name string) error {
	if upper := strings.ToUpper(name); standardPatterns()[upper] != "" {
		return fmt.Errorf("unknown grok pattern %s; write %s", name, upper)
	}
	return fmt.Errorf("unknown grok pattern %s; correct the name, or define it as definitions.%s", name, name)
}
