package interceptor

import (
	"github.com/sluicehq/sluice/actors/source/interceptor/internal/redaction"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// copiesBefore returns the headers that the interceptors before the named one fill from the event.
func copiesBefore(source topologies.Settings, name string) redaction.Copies {
	copies := redaction.Copies{}
	for _, earlier := range source.List("interceptors") {
		if earlier == name {
			break
		}
		prefix := "interceptors." + earlier + "."
		kind, ok := source.Kind().Set().Lookup(kinds.Interceptor, source.String(prefix+"type"))
		if !ok {
			continue
		}
		switch s := source.Sub(prefix, kind); kind.Name {
		case "json", "expr":
			for _, header := range s.Keys("headers.") {
				copies[header] = s.String("headers." + header)
			}
		case "regex_extractor":
			for _, serializer := range s.List("serializers") {
				copies[s.String("serializers."+serializer+".name")] = ""
			}
		}
	}
	return copies
}
