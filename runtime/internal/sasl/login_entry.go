package sasl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

// kafkaModules are the login modules whose behaviour is built in.
var kafkaModules = []string{"PlainLoginModule", "ScramLoginModule", "Krb5LoginModule", "OAuthBearerLoginModule"}

// loginEntry finds the JAAS entry of a mechanism on a listener, in
// listener.name.LISTENER.MECHANISM.sasl.jaas.config, which the settings fill from the JAAS
// file. Where Kafka would find none and not start, a sasl.jaas.config without the
// mechanism's prefix applies. A foreign module is refused: its checks would be skipped.
func loginEntry(p security.Props, mechanism string) (jaas.Entry, error) {
	text, key, given := p.LookupMechanism(mechanism, "sasl.jaas.config")
	if !given {
		return jaas.Entry{}, nil
	}
	module := builders[mechanism].module
	switch entry, err := jaas.Parse(text); {
	case err != nil:
		return jaas.Entry{}, fmt.Errorf("%s: %w", key, err)
	case entry.Class() == module:
		return entry, nil
	case strings.HasSuffix(key, "."+strings.ToLower(p.Listener+"."+mechanism)+".sasl.jaas.config"):
		return jaas.Entry{}, fmt.Errorf("%s: the login module must be Kafka's %s", key, module)
	case !slices.Contains(kafkaModules, entry.Class()):
		return jaas.Entry{}, fmt.Errorf("%s: the login module is not supported; there are %s", key, strings.Join(kafkaModules, ", "))
	}
	return jaas.Entry{}, nil
}
