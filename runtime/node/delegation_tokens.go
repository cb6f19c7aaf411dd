package node

import (
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/security/delegation"
)

// tokenService is the node's part in delegation tokens.
type tokenService struct {
	current atomic.Pointer[delegation.Tokens] // nil until the node's metadata is current
	cancel  atomic.Pointer[func()]            // nil until then too
}

func (s *tokenService) start(env *environment, metadata controller.Ref) error {
	config, err := delegation.ReadConfig(env.Config.Kafka.Configs, env.Config.DelegationTokenKeyFile)
	if err != nil {
		return err
	}
	tokens := delegation.New(config, metadata)
	s.current.Store(tokens)
	sweeper := tokens.Sweeper(env.Log, env.Config.Kafka.Listen != "")
	startSweeper := sync.OnceFunc(func() {
		if err := sweeper.Start(env.tree, nil); err != nil {
			env.Log.Error("cannot start removing expired delegation tokens; restart the node", "err", err)
		}
	})
	// A node without a key needs the sweeper only once its cluster has tokens.
	unwatch := metadata.Watch(func(image *controller.Image) {
		if tokens.Enabled() || delegation.Stored(image) > 0 {
			startSweeper()
		}
	})
	s.cancel.Store(new(func() {
		unwatch()
		sweeper.Stop()
	}))
	return nil
}

func (s *tokenService) stop() {
	if cancel := s.cancel.Load(); cancel != nil {
		(*cancel)()
	}
}
