// Package gssapi is the SASL mechanism GSSAPI (RFC 4752) with Kerberos 5, for clients and
// servers. It has no security layer: use TLS for that. Errors hold no keys.
package gssapi

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/client/kerberos"
)

// LoginModule is the class that a JAAS entry for Kerberos names.
const LoginModule = "com.sun.security.auth.module.Krb5LoginModule"

// Login says whose keys or tickets are used.
type Login struct {
	Principal   string // name[/host][@REALM], where host may be _HOST; optional without a Keytab
	Keytab      string // if empty, the ticket cache is used
	TicketCache string // if empty, that of kinit
}

// inertOptions of LoginModule concern prompts, the JVM's state, or what is always done here.
var inertOptions = []string{
	"clearPass", "client", "debug", "doNotPrompt", "isInitiator", "refreshKrb5Config", "renewTGT", "renewTicket",
	"storeKey", "storePass", "tryFirstPass", "useFirstPass",
}

// FromJAAS reads the options of a LoginModule entry. serviceName is Kafka's
// sasl.kerberos.service.name; the result is that or the option serviceName, and may be empty.
func FromJAAS(options map[string]string, serviceName string) (login Login, service string, err error) {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if !slices.Contains(inertOptions, name) && !slices.Contains([]string{"principal", "useKeyTab", "keyTab", "useTicketCache", "ticketCache", "serviceName"}, name) {
			return login, "", fmt.Errorf("unknown option %.40q of Krb5LoginModule; names are case-sensitive, as in useKeyTab and keyTab", name)
		}
	}
	if service = options["serviceName"]; service == "" {
		service = serviceName
	} else if serviceName != "" && serviceName != service {
		return login, "", errors.New("the option serviceName and sasl.kerberos.service.name differ; remove one")
	}
	login.Principal = options["principal"]
	switch {
	case strings.EqualFold(options["useKeyTab"], "true"):
		if login.Keytab = strings.TrimPrefix(options["keyTab"], "file:"); login.Keytab == "" || login.Principal == "" {
			return login, "", errors.New(`useKeyTab=true needs keyTab="FILE" and principal="NAME"`)
		}
	case strings.EqualFold(options["useTicketCache"], "true"):
		login.TicketCache = options["ticketCache"]
	default:
		return login, "", errors.New("Krb5LoginModule needs useKeyTab=true or useTicketCache=true; there is no prompt for a password")
	}
	if login.Principal != "" {
		_, err = kerberos.ParsePrincipal(login.Principal)
	}
	return login, service, err
}
