package sasl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies/jaas"
)

// kafkaModules are the login modules that may share a section of a JAAS file.
var kafkaModules = []string{"PlainLoginModule", "ScramLoginModule", "Krb5LoginModule", "OAuthBearerLoginModule"}

// loginEntries finds the JAAS entries of a mechanism on a listener, in Kafka's order:
// listener.name.LISTENER.MECHANISM.sasl.jaas.config, then the sections LISTENER.KafkaServer
// and KafkaServer of the JAAS file. Where Kafka would find none and not start, a
// sasl.jaas.config without the mechanism's prefix applies.
func loginEntries(p security.Props, system jaas.Properties, mechanism string) ([]jaas.Entry, error) {
	module := builders[mechanism].module
	text, key, given := p.LookupMechanism(mechanism, "sasl.jaas.config")
	own := given && strings.HasSuffix(key, "."+strings.ToLower(p.Listener+"."+mechanism)+".sasl.jaas.config")
	if !own {
		file, err := jaas.Load(system)
		if err != nil {
			return nil, err
		}
		for _, section := range []string{strings.ToLower(p.Listener) + ".KafkaServer", "KafkaServer"} {
			if entries, ok := file[section]; ok {
				return entriesOf(module, entries, "section "+section+" of the JAAS file")
			}
		}
	}
	if !given {
		return nil, nil
	}
	entry, err := jaas.Parse(text)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", key, err)
	case own && entry.Class() != module:
		return nil, fmt.Errorf("%s: the login module must be Kafka's %s", key, module)
	}
	return entriesOf(module, []jaas.Entry{entry}, key)
}

// entriesOf keeps the entries of one module. It refuses a module that may hold checks
// which would be skipped.
func entriesOf(module string, all []jaas.Entry, place string) (entries []jaas.Entry, err error) {
	for i, entry := range all {
		switch class := entry.Class(); {
		case class == module:
			entries = append(entries, entry)
		case !slices.Contains(kafkaModules, class):
			return nil, fmt.Errorf("%s: login module %d is not supported; there are %s", place, i+1, strings.Join(kafkaModules, ", "))
		}
	}
	return entries, nil
}
