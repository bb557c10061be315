package slowlink_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/deploy/test/slowlink"
)

const roundTrip = 300 * time.Millisecond

// simulate runs a test on a link in virtual time.
func simulate(t *testing.T, config slowlink.Config, test func(*testing.T, *slowlink.Link)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		link := slowlink.New(config)
		defer time.Sleep(time.Minute) // lets the goroutines that are asleep end
		defer link.Close()
		test(t, link)
	})
}

func connect(link *slowlink.Link) (client, server net.Conn) {
	client, near := net.Pipe()
	far, server := net.Pipe()
	link.Join(near, far)
	return client, server
}

// dial connects to a server that answers each number with that many bytes.
func dial(link *slowlink.Link) net.Conn {
	client, server := connect(link)
	go func() {
		var size uint32
		for binary.Read(server, binary.BigEndian, &size) == nil {
			if _, err := server.Write(make([]byte, size)); err != nil {
				return
			}
		}
	}()
	return client
}

func fetch(t *testing.T, conn net.Conn, size uint32) time.Duration {
	t.Helper()
	began := time.Now()
	if err := binary.Write(conn, binary.BigEndian, size); err != nil {
		t.Error(err)
	}
	if _, err := io.CopyN(io.Discard, conn, int64(size)); err != nil {
		t.Error(err)
	}
	return time.Since(began)
}

func TestHandshakeAndSlowStart(t *testing.T) {
	simulate(t, slowlink.Config{RoundTrip: roundTrip}, func(t *testing.T, link *slowlink.Link) {
		conn := dial(link)
		for _, step := range []struct {
			name       string
			idle       time.Duration
			size       uint32
			roundTrips time.Duration
		}{
			{"handshake and request", 0, 1, 2},
			{"request", 0, 1, 1},
			{"windows of 10, 20, 40 and 80 segments", 0, 150 * 1460, 4},
			{"grown window", 0, 80 * 1460, 1},
			{"slow start after idling", time.Minute, 150 * 1460, 4},
		} {
			time.Sleep(step.idle)
			if got := fetch(t, conn, step.size); got != step.roundTrips*roundTrip {
				t.Errorf("%s took %s, want %s", step.name, got, step.roundTrips*roundTrip)
			}
		}
		if got := link.Stats().RoundTrips; got != 6 {
			t.Errorf("counted %d round trips, want 6: the handshake and five requests", got)
		}
	})
}

func TestConnectionsShareTheBandwidth(t *testing.T) {
	for name, upload := range map[string]bool{"down": false, "up": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, slowlink.Config{RoundTrip: roundTrip, Down: 4e6, Up: 2e6}, func(t *testing.T, link *slowlink.Link) {
				const connections, size = 5, 1_000_000
				limit, began := 10*time.Second, time.Now()
				if upload {
					limit *= 2
				}
				var all sync.WaitGroup
				for range connections {
					to, from := connect(link)
					if upload {
						to, from = from, to
					}
					go func() { _, _ = from.Write(make([]byte, size)) }()
					all.Go(func() {
						if _, err := io.CopyN(io.Discard, to, size); err != nil {
							t.Error(err)
						}
					})
				}
				all.Wait()
				if took := time.Since(began); took < limit || took > limit*11/10 {
					t.Errorf("took %s, want slightly more than %s", took, limit)
				}
				if stats := link.Stats(); stats.Down+stats.Up != connections*size || stats.Connections != connections {
					t.Errorf("counted %+v", stats)
				}
			})
		})
	}
}

func TestOnlySerialRoundTripsAreCounted(t *testing.T) {
	simulate(t, slowlink.Classroom, func(t *testing.T, link *slowlink.Link) {
		conns := []net.Conn{dial(link), dial(link), dial(link)}
		fetch(t, conns[0], 1)
		link.Reset()
		var all sync.WaitGroup
		for _, conn := range conns {
			all.Go(func() { fetch(t, conn, 100_000) })
		}
		all.Wait()
		parallel := time.Now()
		for _, conn := range conns {
			time.Sleep(5 * time.Second) // a slow client adds time, but no round trips
			fetch(t, conn, 1)
		}
		if first, all := link.RoundTripsAt(parallel), link.Stats().RoundTrips; first != 1 || all != 4 {
			t.Errorf("counted %d round trips for three parallel requests and %d after three serial ones, want 1 and 4", first, all)
		}
	})
}

func TestLockstepCountDoesNotDependOnTheClientsSpeed(t *testing.T) {
	for _, think := range []time.Duration{0, time.Second, 10 * time.Second} {
		simulate(t, slowlink.Config{Lockstep: true}, func(t *testing.T, link *slowlink.Link) {
			for i := range time.Duration(3) {
				conn := dial(link)
				go func() {
					for range 2 {
						time.Sleep(i * think)
						fetch(t, conn, 100_000)
					}
				}()
			}
			for range 3 {
				time.Sleep(time.Minute)
				link.Step()
			}
			time.Sleep(time.Minute)
			if stats := link.Stats(); stats.RoundTrips != 3 || stats.Down != 600_000 {
				t.Errorf("with pauses of %s: counted %+v, want a handshake and two requests on each connection", think, stats)
			}
		})
	}
}

func TestCutDelaysButLosesNothing(t *testing.T) {
	simulate(t, slowlink.Classroom, func(t *testing.T, link *slowlink.Link) {
		client, server := connect(link)
		sent := make([]byte, 500_000)
		_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
		go func() {
			_, _ = server.Write(sent)
			_ = server.Close()
		}()
		received := make(chan []byte)
		go func() {
			all, _ := io.ReadAll(client)
			received <- all
		}()
		time.Sleep(time.Second)
		link.Cut(true)
		before := link.Stats().Down
		time.Sleep(time.Hour)
		if after := link.Stats().Down; before == 0 || after != before {
			t.Errorf("delivered %d bytes before the cut and %d by its end", before, after)
		}
		link.Cut(false)
		if !bytes.Equal(<-received, sent) {
			t.Error("the received bytes differ from those sent")
		}
	})
}

func TestReceiverThatDoesNotReadBlocksTheSender(t *testing.T) {
	simulate(t, slowlink.Classroom, func(t *testing.T, link *slowlink.Link) {
		_, server := connect(link)
		if err := server.SetWriteDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		if n, err := server.Write(make([]byte, 8<<20)); err == nil || n > 5<<20 {
			t.Errorf("the link accepted %d bytes (error: %v), want less than 5 MiB", n, err)
		}
	})
}

func TestListenForwardsToLoopbackOnly(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	link := slowlink.New(slowlink.Config{})
	defer link.Close()
	if _, err := link.Listen("not an address"); err == nil {
		t.Error("a target that is no loopback address was accepted")
	}
	addr, err := link.Listen(server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	response, err := server.Client().Get("http://" + addr)
	if err != nil {
		t.Fatal(err)
	}
	if err := response.Body.Close(); err != nil || response.StatusCode != http.StatusNotFound {
		t.Errorf("status %d, error %v", response.StatusCode, err)
	}
}
