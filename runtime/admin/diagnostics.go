package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/sluicehq/sluice/runtime/internal/diagnostics"
)

var errNoDiagnostics = &remoteError{"the program that embeds this node keeps no diagnostics", ErrNotFound}

func (s *Server) debugSettings(w http.ResponseWriter, _ *http.Request) {
	if s.o.Diagnostics == nil {
		conclude(w, nil, errNoDiagnostics)
		return
	}
	answer(w, http.StatusOK, s.o.Diagnostics.Settings)
}

func (s *Server) debugLog(w http.ResponseWriter, _ *http.Request) {
	if s.o.Diagnostics == nil {
		conclude(w, nil, errNoDiagnostics)
		return
	}
	answer(w, http.StatusOK, s.o.Diagnostics.Log.Recent())
}

func (s *Server) debugDefinitions(w http.ResponseWriter, _ *http.Request) {
	defs, err := diagnostics.Definitions(s.o.Deployments)
	conclude(w, defs, err)
}

// rawMax bounds an answer of [Client.Raw].
const rawMax = 256 << 20

// Raw returns the body of a GET route as it is. Only ctx limits the time that it takes.
func (c *Client) Raw(ctx context.Context, path string) ([]byte, error) {
	if c.list != nil {
		return failOver(ctx, c, true, func(ctx context.Context, one *Client) ([]byte, error) { return one.Raw(ctx, path) })
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+path, nil)
	if err != nil {
		return nil, err
	}
	res, err := c.withTimeout(0).http.Do(r)
	if err != nil {
		return nil, c.noAnswer(ctx, err)
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(http.MaxBytesReader(nil, res.Body, rawMax))
	if err != nil {
		return nil, &outage{fmt.Errorf("read the answer of %s: %w", c.server, err), err.Error()}
	}
	if res.StatusCode == http.StatusOK {
		return body, nil
	}
	var p Problem
	if err := json.Unmarshal(body, &p); err != nil || p.Error == "" {
		return nil, fmt.Errorf("%s answered %s: %.200q", c.server, res.Status, body)
	}
	return nil, p.err()
}
