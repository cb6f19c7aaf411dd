package controller

import (
	"encoding/json"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/persistence/record"
)

// Answers cross nodes as JSON, and the errors in them as a code, a word and a
// text: what callers tell apart is told apart on the other node too.

// farError is an error of another node.
type farError struct {
	Code int16  `json:"code,omitempty"` // Kafka's, of a Refusal
	Kind string `json:"kind,omitempty"` // of an error that has a name here
	Text string `json:"text"`
}

// kinds are the errors with a name.
var kinds = map[string]error{
	"not-controller": ErrNotController, "no-controller": ErrNoController, "unknown-outcome": ErrOutcomeUnknown, "busy": errBusy,
	"object-changed": ErrObjectChanged,
}

func toFar(err error) *farError {
	if err == nil {
		return nil
	}
	var refusal *Refusal
	if errors.As(err, &refusal) {
		return &farError{Code: refusal.Code.Code, Text: refusal.Why}
	}
	far := &farError{Text: err.Error()}
	for kind, known := range kinds {
		if errors.Is(err, known) {
			far.Kind = kind
		}
	}
	return far
}

// said is an error that says what another node said and is what it was there.
type said struct {
	text string
	is   error
}

func (s *said) Error() string { return s.text }

func (s *said) Unwrap() error { return s.is }

func (f *farError) near() error {
	switch {
	case f == nil:
		return nil
	case f.Code != 0:
		return &Refusal{kerr.TypedErrorForCode(f.Code), f.Text}
	}
	return &said{f.Text, kinds[f.Kind]}
}

type farResult struct {
	Topic      *Topic      `json:"topic,omitempty"`
	First      int64       `json:"first,omitempty"`
	Count      int         `json:"count,omitempty"`
	Deployment *Deployment `json:"deployment,omitempty"`
	Stale      bool        `json:"stale,omitempty"`
	Err        *farError   `json:"err,omitempty"`
}

// MarshalJSON writes the result for another node.
func (r Result) MarshalJSON() ([]byte, error) {
	return json.Marshal(farResult{r.Topic, r.First, r.Count, r.Deployment, r.Stale, toFar(r.Err)})
}

// UnmarshalJSON reads the result of another node.
func (r *Result) UnmarshalJSON(text []byte) error {
	var f farResult
	err := json.Unmarshal(text, &f)
	*r = Result{f.Topic, f.First, f.Count, f.Deployment, f.Stale, f.Err.near()}
	return err
}

type farChanged struct {
	Results []Result      `json:"results,omitempty"`
	Err     *farError     `json:"err,omitempty"`
	Epoch   record.Offset `json:"epoch,omitempty"`
	Leader  int32         `json:"leader,omitempty"`

	Features []string `json:"features,omitempty"`
}

// MarshalJSON writes the answer for another node.
func (c Changed) MarshalJSON() ([]byte, error) {
	return json.Marshal(farChanged{c.Results, toFar(c.Err), c.Epoch, c.Leader, c.Features})
}

// UnmarshalJSON reads the answer of another node.
func (c *Changed) UnmarshalJSON(text []byte) error {
	var f farChanged
	err := json.Unmarshal(text, &f)
	*c = Changed{f.Results, f.Err.near(), f.Epoch, f.Leader, f.Features}
	return err
}

type farJoined struct {
	ClusterID string    `json:"cluster,omitempty"`
	Founders  []int32   `json:"founders,omitempty"`
	Stale     bool      `json:"stale,omitempty"`
	Leader    int32     `json:"leader,omitempty"`
	Err       *farError `json:"err,omitempty"`
}

// MarshalJSON writes the answer for another node.
func (j Joined) MarshalJSON() ([]byte, error) {
	return json.Marshal(farJoined{j.ClusterID, j.Founders, j.Stale, j.Leader, toFar(j.Err)})
}

// UnmarshalJSON reads the answer of another node.
func (j *Joined) UnmarshalJSON(text []byte) error {
	var f farJoined
	err := json.Unmarshal(text, &f)
	*j = Joined{f.ClusterID, f.Founders, f.Stale, f.Leader, f.Err.near()}
	return err
}
