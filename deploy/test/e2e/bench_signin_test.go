//go:build e2e

package e2e_test

import (
	"bufio"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// A class: as many as load the page at once, and as many connections as a
// browser opens for each.
const (
	classSize = 20
	perPage   = 6
)

// classUser is the nth of the class; the first two are everybody's.
func classUser(n int) (name, password string) {
	name = fmt.Sprintf("user%03d", n+1)
	return name, map[int]string{0: "secret-one", 1: "secret-two"}[n] + map[bool]string{true: "pw-" + name}[n > 1]
}

// startClass starts an agent with accounts for a class.
func startClass(t *testing.T, args ...string) *e2e.Agent {
	t.Helper()
	var env []string
	for n := 2; n < classSize; n++ {
		name, password := classUser(n)
		env = append(env, fmt.Sprintf("USER_CREDENTIALS_%s=%s:%s", strings.ToUpper(name), name, password))
	}
	return e2e.Start(t, e2e.Options{Args: append(args, "--web-names=door.test"), Env: env})
}

func basicOf(n int) string {
	name, password := classUser(n)
	return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+password))
}

// line is one connection, without what a client library would cost the machine
// that serves as well.
type line struct {
	net.Conn
	r *bufio.Reader
}

func dialLine(addr string) (*line, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	return &line{conn, bufio.NewReaderSize(conn, 64<<10)}, nil
}

// get asks for a path and drops the body; n are its bytes.
func (l *line) get(path, host string, header ...string) (status int, n int64, err error) {
	if err := l.SetDeadline(time.Now().Add(2 * time.Minute)); err != nil {
		return 0, 0, err
	}
	request := "GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\nAccept-Encoding: gzip\r\n" + strings.Join(header, "\r\n")
	if len(header) > 0 {
		request += "\r\n"
	}
	if _, err := io.WriteString(l, request+"\r\n"); err != nil {
		return 0, 0, err
	}
	head := textproto.NewReader(l.r)
	first, err := head.ReadLine()
	if err != nil {
		return 0, 0, err
	}
	if f := strings.Fields(first); len(f) > 1 {
		status, _ = strconv.Atoi(f[1])
	}
	fields, err := head.ReadMIMEHeader()
	if err != nil {
		return status, 0, err
	}
	if n, err = strconv.ParseInt(fields.Get("Content-Length"), 10, 64); err != nil {
		return status, 0, errors.New("an answer without its length")
	}
	_, err = io.CopyN(io.Discard, l.r, n)
	return status, n, err
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// probe asks for one small thing again and again and returns the times, in ms.
func probe(t *testing.T, addr, path string, header []string, n int, pause time.Duration) (times []float64) {
	t.Helper()
	l, err := dialLine(addr)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for range n {
		<-tick.C
		begin := time.Now()
		if status, _, err := l.get(path, "door.test", header...); err != nil || status != 200 {
			t.Fatalf("%s: %d, %v", path, status, err)
		}
		times = append(times, ms(time.Since(begin)))
	}
	return times
}

// TestBenchSignInFlood measures what somebody who is signed in notices, and how
// long somebody waits who signs in for the first time, while wrong passwords come
// in from one address, from two hundred, and while the rest of the class signs in
// at once to a gateway that knows nobody.
func TestBenchSignInFlood(t *testing.T) {
	benchAlone(t)
	if testing.Short() {
		t.Skip("a measurement that needs the whole machine: `make bench` runs it")
	}
	const rate = 400
	probes := sized(400, 40)
	a := startClass(t)
	addr := strings.TrimPrefix(a.URL, "http://")
	path := func(n int) string { name, _ := classUser(n); return "/" + name + "/api/settings" }
	from := func(ip string) string { return "X-Forwarded-For: " + ip }
	first := func(n int, ip string) float64 { // of somebody whom the gateway does not know
		l, err := dialLine(addr)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		begin := time.Now()
		if status, _, err := l.get(path(n), "door.test", basicOf(n), from(ip)); err != nil || status != 200 {
			t.Fatalf("user %d: %d, %v", n, status, err)
		}
		return ms(time.Since(begin))
	}
	before := spent(t)
	first(0, "192.0.2.1")
	known := []string{basicOf(0), from("192.0.2.1")}
	say := func(what string, times []float64, fresh float64, answers map[int]int) {
		fmt.Printf("flood_%s rate=%d p50_ms=%.2f p95_ms=%.2f p99_ms=%.2f first_signin_ms=%.0f answered_401=%d answered_429=%d answered_503=%d\n", what, rate, at(times, 50), at(times, 95), at(times, 99), fresh, answers[401], answers[429], answers[503])
	}
	say("none", probe(t, addr, path(0), known, probes, 5*time.Millisecond), first(1, "192.0.2.2"), nil)

	flood := func(what string, fresh int, guess func(i int) (user int, ip string)) {
		stop, answers := make(chan struct{}), map[int]int{}
		var mu sync.Mutex
		var guessers sync.WaitGroup
		tick := time.NewTicker(time.Second / rate)
		defer tick.Stop()
		var count atomic.Int64
		for range 100 {
			guessers.Go(func() {
				l, err := dialLine(addr)
				if err != nil {
					t.Error(err)
					return
				}
				defer l.Close()
				for {
					select {
					case <-stop:
						return
					case <-tick.C:
					}
					i := int(count.Add(1))
					user, ip := guess(i)
					name, _ := classUser(user)
					wrong := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(name+":guess"+strconv.Itoa(i)))
					status, _, err := l.get(path(user), "door.test", wrong, from(ip))
					if err != nil {
						t.Error(err)
						return
					}
					mu.Lock()
					answers[status]++
					mu.Unlock()
				}
			})
		}
		times := probe(t, addr, path(0), known, probes/2, 5*time.Millisecond)
		took := first(fresh, fmt.Sprint("192.0.2.", 10+fresh))
		times = append(times, probe(t, addr, path(0), known, probes/2, 5*time.Millisecond)...)
		close(stop)
		guessers.Wait()
		say(what, times, took, answers)
	}
	flood("one_address", 2, func(i int) (int, string) { return i % classSize, "203.0.113.9" })
	flood("200_addresses", 3, func(i int) (int, string) { return 4 + i%3, fmt.Sprint("198.51.100.", i%200) })

	a.Stop(t)
	a.Launch(t)
	a.Ready(t, time.Minute)
	first(0, "192.0.2.1")
	var class sync.WaitGroup
	waits := make([]float64, classSize)
	for n := 1; n < classSize; n++ {
		class.Go(func() { waits[n] = first(n, "192.0.2.1") })
	}
	times := probe(t, addr, path(0), known, probes, 2*time.Millisecond)
	class.Wait()
	fmt.Printf("flood_cold_class users=%d p50_ms=%.2f p95_ms=%.2f p99_ms=%.2f signin_p50_ms=%.0f signin_max_ms=%.0f others_cores=%.2f\n", classSize-1, at(times, 50), at(times, 95), at(times, 99), at(waits[1:], 50), slices.Max(waits), before.others(t))
}
