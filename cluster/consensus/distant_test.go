package consensus_test

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/consensus"
)

// delayedStream adds a delay to every answer on the connections that it accepts.
type delayedStream struct {
	consensus.Stream
	delay *atomic.Int64
}

func (s delayedStream) Accept() (net.Conn, error) {
	c, err := s.Stream.Accept()
	return delayedConn{c, s.delay}, err
}

type delayedConn struct {
	net.Conn
	delay *atomic.Int64
}

func (c delayedConn) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(c.delay.Load()))
	return c.Conn.Write(p)
}

func TestCommitWaitsForANearStandbyOnly(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var delay atomic.Int64
		s := gather(t, 2, func(cfg *consensus.Config) {
			open := cfg.Stream
			cfg.Stream = func(incarnation string) (consensus.Stream, error) {
				stream, err := open(incarnation)
				return delayedStream{stream, &delay}, err
			}
		})
		defer time.Sleep(time.Second) // for delayed answers
		defer s.end()
		voter := s.members[0]
		for _, tt := range []struct {
			roundTrip time.Duration
			waits     bool
		}{{300 * time.Millisecond, false}, {10 * time.Millisecond, true}} {
			delay.Store(int64(tt.roundTrip))
			time.Sleep(20 * time.Second)
			began := time.Now()
			if _, err := put(voter, "user"); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(began); (took >= 10*time.Millisecond) != tt.waits {
				t.Errorf("with a standby %s away, a commit took %s", tt.roundTrip, took)
			}
		}
	})
}
