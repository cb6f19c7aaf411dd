package sasl

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/security/gssapi"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

// kerberos is the mechanism GSSAPI.
type kerberos struct {
	server *gssapi.Server
	rules  nameRules
}

func newGSSAPI(s setup) (Mechanism, error) {
	if s.entry.Module == "" {
		return nil, fmt.Errorf(`want one JAAS entry with the service's keytab, found 0; set listener.name.%s.gssapi.sasl.jaas.config=%s required useKeyTab=true keyTab="FILE" principal="kafka/HOST@REALM";`,
			strings.ToLower(s.props.Listener), gssapi.LoginModule)
	}
	serviceName, _, _ := s.props.LookupMechanism(s.name, "sasl.kerberos.service.name")
	login, serviceName, err := gssapi.FromJAAS(s.entry.Options, strings.TrimSpace(serviceName))
	if err != nil {
		return nil, err
	}
	server, err := gssapi.NewServer(login)
	if err != nil {
		return nil, err
	}
	// As in Kafka the principal decides; the name is what clients are told to ask for.
	if serviceName != "" && !strings.HasPrefix(server.Principal(), serviceName+"/") && s.log != nil {
		s.log.Warn("the Kerberos principal does not start with sasl.kerberos.service.name; clients that use that name will fail",
			"listener", s.props.Listener, "principal", server.Principal(), "service", serviceName)
	}
	text, key, given := s.props.LookupMechanism(s.name, "sasl.kerberos.principal.to.local.rules")
	if !given {
		text = "DEFAULT"
	}
	rules, err := parseNameRules(text, server.DefaultRealm())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	return &kerberos{server, rules}, nil
}

func (*kerberos) Name() string { return "GSSAPI" }

func (k *kerberos) Start() Exchange { return &kerberosExchange{rules: k.rules, gss: k.server.Start()} }

type kerberosExchange struct {
	rules nameRules
	gss   *gssapi.ServerExchange
	user  string // once the client is authenticated and a rule has named it
}

func (e *kerberosExchange) Step(_ context.Context, message []byte) ([]byte, bool, error) {
	if e.user != "" {
		return nil, false, errors.New("the exchange is complete")
	}
	reply, done, err := e.gss.Step(message)
	if done {
		e.user, err = e.rules.apply(e.gss.Client())
	}
	return reply, done && err == nil, err
}

// Identity expires with the ticket, unlike in Kafka: a principal that the KDC has removed would stay connected for ever.
func (e *kerberosExchange) Identity() Identity {
	switch {
	case e.user != "":
		id := Identity{Principal: security.User(e.user), Expires: e.gss.Expires()}
		// As in Kafka the client goes on as itself: kafka-python, for one, sends the service's name.
		if err := e.gss.CheckAuthorizationID(); err != nil {
			id.AuditDetail = err.Error()
		}
		return id
	case e.gss.Client() != "":
		return Identity{Principal: security.User(e.gss.Client())}
	}
	return Identity{}
}

// nameRules are sasl.kerberos.principal.to.local.rules: the first that applies to a
// Kerberos principal gives the user's name.
type nameRules []nameRule

// nameRule is DEFAULT, or RULE:[components:format](filter)s/pattern/replacement/g/L.
type nameRule struct {
	realm           string // only DEFAULT has one
	components      int
	format          string         // $0 is the realm, $1 and $2 are the components
	filter, pattern *regexp.Regexp // nil if absent
	replacement     string         // in Go's syntax
	global          bool
	letterCase      string // L, U or empty
}

var (
	nameRuleSyntax   = regexp.MustCompile(`^RULE:\[(\d{1,2}):([^\]]*)\](\([^)]*\))?(s/([^/]*)/([^/]*)/(g)?)?/?([LU]?)$`)
	formatParameter  = regexp.MustCompile(`\$\d*`)
	replacementToken = regexp.MustCompile(`\\.?|\$\d?`)
)

func parseNameRules(text, defaultRealm string) (rules nameRules, err error) {
	for one := range strings.SplitSeq(text, ",") {
		rule := nameRule{realm: defaultRealm}
		if one = strings.TrimSpace(one); one != "DEFAULT" {
			if rule, err = parseNameRule(one); err != nil {
				return nil, fmt.Errorf("rule %d: %w", len(rules)+1, err)
			}
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

func parseNameRule(text string) (r nameRule, err error) {
	m := nameRuleSyntax.FindStringSubmatch(text)
	if m == nil {
		return r, errors.New("want DEFAULT or RULE:[N:FORMAT](REGEXP)s/PATTERN/REPLACEMENT/, with commas between rules")
	}
	if strings.Contains(m[3]+m[5], "&&") { // Go would read it as two characters
		return r, errors.New("&& in a character class is not supported")
	}
	r = nameRule{format: m[2], global: m[7] != "", letterCase: m[8]}
	r.components, _ = strconv.Atoi(m[1])
	for _, parameter := range formatParameter.FindAllString(r.format, -1) {
		if n, err := strconv.Atoi(parameter[1:]); err != nil || n > r.components {
			return r, fmt.Errorf("the format may use $0 to $%d, not %s", r.components, parameter)
		}
	}
	if m[3] != "" {
		if r.filter, err = regexp.Compile("^" + m[3] + "$"); err != nil {
			return r, err
		}
	}
	if m[4] == "" {
		return r, nil
	}
	if r.pattern, err = regexp.Compile(m[5]); err != nil {
		return r, err
	}
	r.replacement = replacementToken.ReplaceAllStringFunc(m[6], func(token string) string {
		switch {
		case len(token) == 1 || token[0] == '$' && int(token[1]-'0') > r.pattern.NumSubexp():
			err = fmt.Errorf("%s in the replacement names no group of the pattern", token)
		case token[0] == '$':
			return "${" + token[1:] + "}"
		}
		return strings.ReplaceAll(token[1:], "$", "$$")
	})
	return r, err
}

// apply names the user of name[/host]@REALM.
func (rules nameRules) apply(principal string) (string, error) {
	name, realm, _ := strings.Cut(principal, "@")
	parameters := append([]string{realm}, strings.Split(name, "/")...)
	if len(parameters) > 3 {
		return "", errors.New("the Kerberos principal has more than two components")
	}
	for i, r := range rules {
		user, applies := r.apply(parameters)
		if !applies {
			continue
		}
		if user == "" || strings.ContainsAny(user, "/@") {
			return "", fmt.Errorf("rule %d of sasl.kerberos.principal.to.local.rules gives %q; a user's name is not empty and has no / or @", i+1, user)
		}
		return user, nil
	}
	return "", errors.New("no rule in sasl.kerberos.principal.to.local.rules applies; DEFAULT covers only the default realm")
}

func (r nameRule) apply(parameters []string) (user string, applies bool) {
	if r.realm != "" {
		return parameters[1], parameters[0] == r.realm
	}
	if len(parameters)-1 != r.components {
		return "", false
	}
	user = formatParameter.ReplaceAllStringFunc(r.format, func(parameter string) string {
		n, _ := strconv.Atoi(parameter[1:])
		return parameters[n]
	})
	if r.filter != nil && !r.filter.MatchString(user) {
		return "", false
	}
	if r.global {
		user = r.pattern.ReplaceAllString(user, r.replacement)
	} else if r.pattern != nil {
		if at := r.pattern.FindStringSubmatchIndex(user); at != nil {
			user = string(r.pattern.ExpandString([]byte(user[:at[0]]), r.replacement, user, at)) + user[at[1]:]
		}
	}
	switch r.letterCase {
	case "L":
		user = strings.ToLower(user)
	case "U":
		user = strings.ToUpper(user)
	}
	return user, true
}
