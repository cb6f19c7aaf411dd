package lineparse

import (
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/actors/source/interceptor/internal/grokpatterns"
)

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
	if upper := strings.ToUpper(name); grokpatterns.Standard()[upper] != "" {
		return fmt.Errorf("unknown grok pattern %s; write %s", name, upper)
	}
	return fmt.Errorf("unknown grok pattern %s; correct the name, or define it as definitions.%s", name, name)
}
