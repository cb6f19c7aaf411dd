package harness

import (
	"context"
	"fmt"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/formats"
)

// schemas converts between the JSON of a test file and records with the declared schemas.
type schemas struct {
	decoder  *schema.Decoder
	encoders map[string]func([]byte) ([]byte, error) // by subject
}

// load fetches all schemas before a fault can take the registry away.
func (s *schemas) load(ctx context.Context, address string, subjects []string) error {
	client, err := schema.NewClient("http://"+address, "")
	if err != nil {
		return err
	}
	s.decoder, s.encoders = schema.NewDecoder(client, formats.Parse), map[string]func([]byte) ([]byte, error){}
	for _, subject := range subjects {
		if s.encoders[subject], err = s.decoder.Encoder(ctx, client, subject, schema.Latest, ""); err != nil {
			return fmt.Errorf("read schema %s: %w", subject, err)
		}
	}
	return nil
}

func (s *schemas) encode(e testfile.Event) (_ testfile.Event, err error) {
	if e.Body, err = s.encodeText(e.Subjects.Body, e.Body); err != nil || e.Key == nil {
		return e, err
	}
	key, err := s.encodeText(e.Subjects.Key, *e.Key)
	e.Key = &key
	return e, err
}

func (s *schemas) encodeText(subject, text string) (string, error) {
	if subject == "" {
		return text, nil
	}
	if s.encoders[subject] == nil {
		return "", fmt.Errorf("schema %s references a subject that the topology does not declare", subject)
	}
	data, err := s.encoders[subject]([]byte(text))
	return string(data), err
}

// Decoded is a body or key as JSON if it has the id of a declared schema, and else as it is.
func (h *Harness) Decoded(ctx context.Context, data string) string {
	shown, _ := h.schemas.decoder.Show(ctx, []byte(data), nil)
	return string(shown)
}
