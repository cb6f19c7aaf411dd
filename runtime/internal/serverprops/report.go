package serverprops

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

// Codes of the errors and warnings; sluice explain describes each.
const (
	codeInvalid     = "SL0401"
	codeUnsupported = "SL0402"
	codeUnknown     = "SL0403"
	codeNoEffect    = "SL0404"
	codeDiffers     = "SL0405"
	codeMachine     = "SL0406"
)

// Verdict is what becomes of a line, in the words of sluice explain.
type Verdict string

// The verdicts.
const (
	Works       Verdict = "works as is"
	Noted       Verdict = "works with a note"
	NoEffect    Verdict = "ignored"
	Unsupported Verdict = "not supported"
	Unknown     Verdict = "unknown"
)

// masked stands for text that may be secret.
const masked = "***"

// Line is one property. It holds no secret. That of a variable has the variable's name as its
// file, and no line number.
type Line struct {
	Pos     topologies.Pos
	Key     string
	Shown   string // the value, or *** where it may be secret
	Verdict Verdict
	Note    string
}

// Report says what becomes of each line of a file. It holds no secret.
type Report struct {
	File   string
	Lines  []*Line // in the file's order
	Faults []topologies.Fault
	// Directories are those of log.dirs and a container's volumes, unless --data overrides them.
	Directories []string
	// Variables means that the node is configured as one of Kafka's images would be.
	Variables bool
	// StartScript means that kafka-server-start runs the node.
	StartScript bool
	// Consent says which listeners the variables allow to be public without protection.
	Consent struct{ Clients, Nodes bool }
	// ClusterID is what Kafka clients are told; "" is the cluster's own id.
	ClusterID string
	// ZooKeeper is the connect string of a broker that looks for others there.
	ZooKeeper string
	Discovery Discovery
	Remedies  Remedies
	// Controller is zero unless the node has that role.
	Controller ControllerListener

	referred []string // the variables that config providers have read
}

// Refers reports whether a line takes its value from the variable. r may be nil.
func (r *Report) Refers(variable string) bool {
	return r != nil && slices.Contains(r.referred, variable)
}

// Line returns the line that sets key, or nil. r may be nil.
func (r *Report) Line(key string) *Line {
	if r != nil {
		for _, l := range slices.Backward(r.Lines) {
			if l.Key == key {
				return l
			}
		}
	}
	return nil
}

// add records an error or warning of the line l, or of the whole file if l is nil.
func (r *Report) add(l *Line, verdict Verdict, code string, severity topologies.Severity, message, hint string) {
	f := topologies.Fault{Code: code, Severity: severity, Pos: topologies.Pos{File: r.File}, Message: message, Hint: hint}
	if l != nil {
		if f.Pos = l.Pos; l.Pos.Line > 0 {
			f.End = l.Pos.Column + len(l.Key)
		} else {
			f.Hint = strings.ReplaceAll(hint, "the line", "the variable")
		}
		if l.Verdict != Unsupported {
			l.Verdict, l.Note = verdict, topologies.Redact(strings.TrimSuffix(message+"; "+hint, "; "))
			l.Note = strings.TrimPrefix(l.Note, l.Key+" has no effect here: ")
		}
	}
	if !slices.ContainsFunc(r.Faults, func(g topologies.Fault) bool { return g.Pos == f.Pos && g.Message == f.Message }) {
		r.Faults = append(r.Faults, f)
		topologies.SortFaults(r.Faults)
	}
}

func (r *Report) fail(key, message, hint string) {
	r.add(r.Line(key), Unsupported, codeInvalid, topologies.Error, message, hint)
}

func (r *Report) note(key, format string, args ...any) {
	r.add(r.Line(key), Noted, codeDiffers, topologies.Note, fmt.Sprintf(format, args...), "")
}

func (r *Report) noEffect(l *Line, why string) {
	if l != nil {
		r.add(l, NoEffect, codeNoEffect, topologies.Note, l.Key+" has no effect here: "+why, "")
	}
}

// Fail records an error of a later check at the line whose key it names, else at the line of fallback.
func (r *Report) Fail(err error, fallback string) {
	r.add(r.keyOfError(err, fallback), Unsupported, codeInvalid, topologies.Error, err.Error(), "")
}

// Warn is Fail for what stops a start on this machine or with these flags, but may not elsewhere.
func (r *Report) Warn(err error, fallback string) {
	r.add(r.keyOfError(err, fallback), Noted, codeMachine, topologies.Warning, err.Error(), "")
}

// Locate puts the place that Fail would choose before err. r and err may be nil.
func (r *Report) Locate(err error, fallback string) error {
	if r == nil || err == nil {
		return err
	}
	if l := r.keyOfError(err, fallback); l != nil {
		return fmt.Errorf("%s: %w", l.Place(), err)
	}
	return err
}

// keyOfError finds the first key that err names before its advice.
func (r *Report) keyOfError(err error, fallback string) *Line {
	cause, _, _ := strings.Cut(err.Error(), "; ")
	for word := range strings.FieldsFuncSeq(cause, func(c rune) bool { return strings.ContainsRune(" :=,()", c) }) {
		if l := r.Line(word); l != nil && strings.Contains(word, ".") {
			return l
		}
	}
	return r.Line(fallback)
}

// Place is FILE:LINE, or a variable's name.
func (l *Line) Place() string { return topologies.Pos{File: l.Pos.File, Line: l.Pos.Line}.String() }

// origin is what the user wrote: the key, or the variable.
func (l *Line) origin() string {
	if l.Pos.Line == 0 {
		return l.Pos.File
	}
	return l.Key
}

// Source is a copy of the file for snippets: one line for each property, without
// comments and secrets.
func (r *Report) Source(string) []byte {
	var b strings.Builder
	at := 1
	for _, l := range r.Lines {
		if l.Pos.Line == 0 {
			continue
		}
		b.WriteString(strings.Repeat("\n", max(l.Pos.Line-at, 0)) + strings.Repeat(" ", max(l.Pos.Column-1, 0)))
		b.WriteString(strings.NewReplacer("\n", " ", "\r", " ").Replace(l.Key + "=" + l.Shown))
		at = l.Pos.Line
	}
	return []byte(b.String())
}

// Warnings are the lines to print at a start: every difference, and one line with the
// keys that have no effect. r may be nil.
func (r *Report) Warnings() (lines []string) {
	if r == nil {
		return nil
	}
	named := map[topologies.Pos]bool{}
	for _, f := range r.Faults {
		if f.Code != codeNoEffect {
			lines, named[f.Pos] = append(lines, f.String()), true
		}
	}
	var idle []string
	for _, l := range r.Lines {
		if l.Verdict == NoEffect && !named[l.Pos] {
			idle = append(idle, l.origin())
		}
	}
	if len(idle) > 0 {
		line := fmt.Sprintf("%s: no effect here: %s", r.File, strings.Join(slices.Compact(idle), ", "))
		if r.File != environment {
			line += "; sluice explain " + r.File + " says why"
		}
		lines = append(lines, line)
	}
	return lines
}

// Error is a file with errors.
type Error struct{ *Report }

// Err returns an *Error if the report has errors.
func (r *Report) Err() error {
	if topologies.Failed(r.Faults, "") {
		return &Error{r}
	}
	return nil
}

// errorsMax bounds the errors in one message.
const errorsMax = 20

func (e *Error) Error() string {
	var lines []string
	for _, f := range e.Faults {
		if f.Severity == topologies.Error {
			lines = append(lines, f.String())
		}
	}
	if len(lines) > errorsMax {
		lines = append(lines[:errorsMax], fmt.Sprintf("and %d more", len(lines)-errorsMax))
	}
	return strings.Join(lines, "\n")
}

// Remedies are for a node that cannot join its controllers. Its own settings do not show whether
// those are brokers too, so it names them only once it waits. Each may be "".
type Remedies struct {
	// SoleVoter is for a controller port that is closed.
	SoleVoter string
	// WeakerListener is for controllers that protect their port better than this broker expects.
	WeakerListener string
}

// noteSoleVoter is for a node whose only voter may run standalone; see awaitsBrokers.
func (t *translation) noteSoleVoter(m member) {
	if len(m.voters) != 1 || m.self >= 0 {
		return
	}
	name := "nID, where ID is its node.id"
	if m.key == votersKey {
		name = t.name(m, m.voters[0].id)
	}
	t.Remedies.SoleVoter = "A sole voter that is also a broker may run standalone, and then takes no nodes: restart it with SLUICE_BOOTSTRAP=" + name
}

// noteWeakerListener is for a broker that falls back on the controller listener's protection.
// A controller that is also a broker does not: it has the inter-broker listener's too.
func (t *translation) noteWeakerListener(m member) {
	control, data := m.protocols[m.controller], m.protocols[m.interBroker]
	protocol, login := "PLAINTEXT", ""
	if control.TLS() || data.TLS() {
		protocol = "SSL"
	}
	if control.SASL() || t.Login.Listener != "" {
		protocol = "SASL_" + protocol
	}
	if t.Login.Listener == m.interBroker {
		login = fmt.Sprintf(", and give listener %s the mechanism (sasl.mechanism.controller.protocol) and the JAAS entry of listener %s", m.controller, m.interBroker)
	}
	t.Remedies.WeakerListener = fmt.Sprintf("Controllers that are also brokers expect %s from other nodes: on this node, set %s:%[1]s in %[3]s%s",
		protocol, m.controller, t.spelling(protocolMapKey), login)
}

// spelling is key as the operator writes it.
func (t *translation) spelling(key string) string {
	if line := t.Line(key); line != nil && strings.HasPrefix(line.Pos.File, "KAFKA_") {
		return line.Pos.File
	}
	return key
}
