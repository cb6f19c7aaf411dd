package adminserver

import (
	"net/http"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/diagnostics"
)

var errNoDiagnostics = admin.NewError("the program that embeds this node keeps no diagnostics", admin.ErrNotFound)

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
