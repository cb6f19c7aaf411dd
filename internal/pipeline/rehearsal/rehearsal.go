// Package rehearsal is how sluice test tells its nodes of the sinks whose stand-ins have another
// format or kind. A node passes each event to such a sink first, with a scratch destination, so
// that what it refuses becomes a dead letter and does not reach the stand-in.
package rehearsal

import (
	"encoding/json"
	"fmt"
	"os"
)

// Variable names the file of Sinks in a node's environment. It is no property, so no deployment can set it.
const Variable = "SLUICE_TEST_SINKS"

// Sink is a sink as production has it, except that it reaches nothing outside the test.
type Sink struct {
	Properties map[string]string `json:"properties"` // with its type
	Dir        string            `json:"dir"`        // for its staged files
}

// Sinks has a Sink for each instance, by "AGENT/SINK".
type Sinks map[string]Sink

// Write stores s, and returns the entry of a node's environment that names the file.
func (s Sinks) Write(path string) (environ string, err error) {
	text, err := json.Marshal(s)
	if err != nil {
		return "", err
	}
	return Variable + "=" + path, os.WriteFile(path, text, 0o600)
}

// Read returns the sinks that this process was started with; outside a test, none.
func Read() (s Sinks, err error) {
	path := os.Getenv(Variable)
	if path == "" {
		return nil, nil
	}
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s, which only sluice test sets: %w", Variable, err)
	}
	return s, nil
}
