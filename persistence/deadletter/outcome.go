package deadletter

// Status is what became of a letter that was redriven to a sink behind a topic channel. It crosses nodes.
type Status string

// A letter may leave its queue if it is Delivered or a Duplicate.
const (
	// Pending letters were not delivered, and can be sent again.
	Pending Status = ""
	// Delivered letters are committed, and in a lake also published.
	Delivered Status = "delivered"
	// Duplicate letters are of a record that the lake has, or that another letter of the batch has.
	Duplicate Status = "duplicate"
	// Failed letters are dead letters again. The sink has not written them to a queue.
	Failed Status = "failed"
)

// Outcome is the answer for one letter.
type Outcome struct {
	Status Status `json:"status,omitempty"`
	// Code and Reason are those of a letter that has Failed.
	Code   string `json:"code,omitempty"`
	Reason string `json:"reason,omitempty"`
}
