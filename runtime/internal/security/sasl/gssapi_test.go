package sasl

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/internal/security"
)

func TestKerberosPrincipalsAreNamedAsKafkaNamesThem(t *testing.T) {
	for _, c := range []struct{ rules, principal, user, err string }{
		{"DEFAULT", "alice@HOME", "alice", ""},
		{"DEFAULT", "kafka/host@HOME", "kafka", ""},
		{"DEFAULT", "alice@OTHER", "", "no rule"},
		{"DEFAULT", "a/b/c@HOME", "", "more than two components"},
		{"RULE:[1:$1@$0](.*@OTHER)s/@.*//, DEFAULT", "alice@OTHER", "alice", ""},
		{"RULE:[1:$1@$0](.*@OTHER)s/@.*//, DEFAULT", "alice@OTHER.EVIL", "", "no rule"},
		{"RULE:[1:$1](a|b)", "ab@HOME", "", "no rule"},
		{"RULE:[1:$1]s/x/y/,RULE:[2:$2-$1]/U", "xx/host@R", "HOST-XX", ""},
		{"RULE:[1:$1]s/x/y/", "axbx@R", "aybx", ""},
		{"RULE:[1:$1]s/x/y/g/L", "AxBx@R", "ayby", ""},
		{`RULE:[1:$1](App\..*)s/App\.(.*)/$1_svc\$/gL`, "App.Billing@R", "billing_svc$", ""},
		{"RULE:[1:$1@$0],DEFAULT", "alice@HOME", "", "has no / or @"},
		{"RULE:[1:$1]s/.*//", "alice@HOME", "", "is not empty"},
		{"", "", "", "rule 1: want DEFAULT or RULE"},
		{"DEFAULT,RULE:[1:$2]", "", "", "rule 2: the format may use $0 to $1"},
		{"RULE:[1:$1]s/a/$1/", "", "", "names no group"},
		{"RULE:[1:$1]([)", "", "", "missing closing ]"},
		{"RULE:[1:$1]([a-z&&[^r]]+)", "", "", "not supported"},
	} {
		var user string
		rules, err := parseNameRules(c.rules, "HOME")
		if err == nil {
			user, err = rules.apply(c.principal)
		}
		if user != c.user || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s on %s: got %q, %v; want %q, %s", c.rules, c.principal, user, err, c.user, c.err)
		}
	}
}

func FuzzNameRules(f *testing.F) {
	f.Add(`RULE:[2:$1@$0](.*@R)s/(.)@.*/$1\$/g/L,DEFAULT`, "alice/host@R")
	f.Fuzz(func(t *testing.T, text, principal string) {
		if rules, err := parseNameRules(text, "R"); err == nil {
			if user, err := rules.apply(principal); err == nil && (user == "" || strings.ContainsAny(user, "/@")) {
				t.Fatalf("got the user %q", user)
			}
		}
	})
}

func TestGSSAPIWithoutUsableKeysStopsTheStart(t *testing.T) {
	t.Setenv("JAVA_OPTS", "-Djava.security.krb5.realm=R -Djava.security.krb5.kdc=127.0.0.1")
	const key, module = "listener.name.l.gssapi.sasl.jaas.config", "com.sun.security.auth.module.Krb5LoginModule required "
	for options, want := range map[string]string{
		"":                    "want one JAAS entry",
		"useTicketCache=true": "needs a keytab",
		"useKeytab=true":      `unknown option "useKeytab"`,
		"useKeyTab=true":      `needs keyTab="FILE"`,
		"storeKey=true":       "needs useKeyTab=true or useTicketCache=true",
		"serviceName=other":   "differ",
		`useKeyTab=true keyTab="` + t.TempDir() + `/absent" principal="kafka/h"`: "cannot serve as kafka/h@R: cannot read the keytab",
	} {
		configs := map[string]string{"sasl.enabled.mechanisms": "GSSAPI", "sasl.kerberos.service.name": "kafka"}
		if options != "" {
			configs[key] = module + options + ";"
		}
		if _, err := (Node{}).Listener(security.Props{Configs: configs, Listener: "L"}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %q: got %v, want %s", options, err, want)
		}
	}
}
