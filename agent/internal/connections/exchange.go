package connections

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
)

// VerbKeys exchanges keys between two servers. The request and the reply are in the format of KeyFile.
const VerbKeys peer.Verb = "connection-keys"

const (
	exchangeTimeout = 5 * time.Second
	retryInterval   = 2 * time.Second // while a key is missing
)

// serveKeys stores the caller's keys and returns this server's. The core tag alone is not enough,
// because a server that was removed may still have it.
func (s *Service) serveKeys(_ context.Context, who peer.Who, theirs []byte) ([]byte, error) {
	if !who.Believed(peer.OfTheTable) {
		return nil, cluster.Errorf(cluster.Forbidden, "only this workshop's servers can exchange encryption keys")
	}
	if err := s.addKeys(theirs); err != nil {
		return nil, err
	}
	return s.keys.encoded(), nil
}

// addKeys stores the keys in text, and loads any that ImportKeys has added to the file.
func (s *Service) addKeys(text []byte) error {
	added, err := s.keys.merge(text)
	if added {
		s.notify()
	}
	return err
}

// exchange swaps keys with the given servers, and reports whether at least one has stored ours.
func (s *Service) exchange(ctx context.Context, n *node.Node, servers []cluster.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	var stored atomic.Bool
	var wg sync.WaitGroup
	for _, id := range servers {
		wg.Go(func() {
			var theirs []byte
			err := n.Client.Call(ctx, id, VerbKeys, s.keys.encoded(), &theirs)
			if err == nil {
				stored.Store(true)
				err = s.addKeys(theirs)
			}
			if err != nil {
				s.log.Debug("could not exchange encryption keys", "node", id, "err", err)
			}
		})
	}
	wg.Wait()
	return stored.Load()
}

// replicateKeys copies the keys to a second server before a save. That is skipped only if this server
// is the sole voter and no other is online: it then holds the only copy of the change, too.
func (s *Service) replicateKeys(ctx context.Context, n *node.Node) error {
	online := n.OtherServers()
	otherVoter := slices.ContainsFunc(n.Core.Raft.Status().Servers, func(v consensus.Server) bool { return v.Voter && v.Node != n.Self.ID })
	if len(online) == 0 && !otherVoter || s.exchange(ctx, n, online) {
		return nil
	}
	return cluster.Errorf(cluster.Unavailable, "Nothing was saved, because the encryption key couldn't be copied to a second server. Check that your other servers are online, then try again.")
}

// fetchMissingKeys checks the file and asks the other servers whenever a stored connection needs a key that this one lacks.
func (s *Service) fetchMissingKeys(ctx context.Context, n *node.Node) {
	lacksKey := func(row state.Connection) bool { return row.KeyID != "" && s.keys.get(row.KeyID) == nil }
	for ctx.Err() == nil {
		changed := s.Changed()
		var retry <-chan time.Time
		if slices.ContainsFunc(n.Core.Machine.Connections(), lacksKey) {
			if err := s.addKeys(nil); err != nil {
				s.log.Debug("could not reload the encryption keys", "err", err)
			}
			s.exchange(ctx, n, n.OtherServers())
			retry = time.After(retryInterval)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-retry:
		}
	}
}
