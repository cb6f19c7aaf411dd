package node

import (
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/runtime/internal/delegation"
)

// tokenService is the node's part in delegation tokens.
type tokenService struct {
	current atomic.Pointer[delegation.Tokens] // nil until the node's metadata is current
	sweeper atomic.Pointer[service.Service]   // nil also without a key
}

func (s *tokenService) start(b *base, metadata controller.Ref) error {
	config, err := delegation.ReadConfig(b.opt.Config.Kafka.Configs, b.opt.Config.DelegationTokenKeyFile)
	if err != nil {
		return err
	}
	tokens := delegation.New(config, metadata)
	s.current.Store(tokens)
	if !tokens.Enabled() {
		return nil
	}
	sweeper := tokens.Sweeper(b.opt.Log)
	s.sweeper.Store(sweeper)
	return sweeper.Start(b.tree, nil)
}

func (s *tokenService) stop() {
	if sweeper := s.sweeper.Load(); sweeper != nil {
		sweeper.Stop()
	}
}
