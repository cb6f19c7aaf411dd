package datadir

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/persistence/deadletter"
)

type queueJSON struct {
	Name    string `json:"name"`
	Letters int    `json:"letters"`
	Damaged int    `json:"damaged"` // further lines
}

// checkDeadLetters reads every dead letter. A damaged line is no damage of the store: a crash
// can cut off a line, whose event then comes again.
func checkDeadLetters(cmd *cobra.Command, dir string) ([]queueJSON, error) {
	cipher, err := cipherOf(cmd, dir)
	if err != nil {
		return nil, err
	}
	store := deadletter.NewStore(dir, cipher)
	agent.OpenIdentities(dir, store) // for the present names of renamed components
	var queues []queueJSON
	for _, name := range store.Names() {
		snapshot, err := store.Queue(name).Snapshot()
		if err != nil {
			return nil, err
		}
		q := queueJSON{Name: name.String()}
		err = snapshot.Scan(0, func(e deadletter.Entry) bool {
			if e.Letter().Code == deadletter.CodeDamaged {
				q.Damaged++
			} else {
				q.Letters++
			}
			return true
		})
		snapshot.Close()
		if err != nil {
			return nil, err
		}
		queues = append(queues, q)
	}
	return queues, nil
}

func writeDeadLetters(w io.Writer, queues []queueJSON) {
	for _, q := range queues {
		line := fmt.Sprintf("dead letters: %s has %s", q.Name, plural.Count(q.Letters, "letter"))
		if q.Damaged > 0 {
			line += fmt.Sprintf(" and %s; see sluice dlq list %s --code %s", plural.Count(q.Damaged, "damaged line"), q.Name, deadletter.CodeDamaged)
		}
		_, _ = fmt.Fprintln(w, terminal.Escape(line))
	}
}
