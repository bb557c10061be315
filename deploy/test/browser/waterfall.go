package browser

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/network"
)

// Exchange is one HTTP request of a page, with its response.
type Exchange struct {
	Method, URI string
	Header      http.Header // as sent
	Protocol    string
	Encoding    string
	Status      int64 // as received from the network, so 304 for a revalidation; 0 if nothing was received
	Cached      bool  // answered by the browser's cache
	Bytes       int64
	// Start is when the page asked. Sent is later if the request waited for a connection. End is zero if it is unfinished.
	Start, Sent, End time.Time
}

// Source says where the response came from.
func (e *Exchange) Source() string {
	switch {
	case e.Status == http.StatusNotModified:
		return "revalidated"
	case e.Cached:
		return "cache"
	case e.Status != 0:
		return "network"
	}
	return "unanswered"
}

func (e *Exchange) crossedNetwork() bool { return e.Status != 0 && e.Source() != "cache" }

// Recorder records a tab's requests. The zero value is ready for use in Options.
type Recorder struct {
	mu    sync.Mutex
	byID  map[network.RequestID]*Exchange
	epoch time.Time // the zero of the browser's monotonic clock
}

// exchange finds or adds a request, because its events arrive in no fixed order.
func (r *Recorder) exchange(id network.RequestID) *Exchange {
	if r.byID == nil {
		r.byID = map[network.RequestID]*Exchange{}
	}
	if r.byID[id] == nil {
		r.byID[id] = &Exchange{}
	}
	return r.byID[id]
}

func seconds[T ~float64](s T) time.Duration { return time.Duration(float64(s) * float64(time.Second)) }

func (r *Recorder) at(t cdp.MonotonicTime) time.Time { return r.epoch.Add(seconds(t)) }

func header(from network.Headers) http.Header {
	h := http.Header{}
	for name, value := range from {
		if !strings.HasPrefix(name, ":") {
			h.Set(name, fmt.Sprint(value))
		}
	}
	return h
}

func (r *Recorder) see(event any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch ev := event.(type) {
	case *network.EventRequestWillBeSent:
		address, err := url.Parse(ev.Request.URL)
		if err != nil || address.Hostname() != "127.0.0.1" {
			return
		}
		if r.epoch.IsZero() {
			r.epoch = time.Unix(0, 0).Add(seconds(ev.WallTime) - seconds(ev.Timestamp))
		}
		e := r.exchange(ev.RequestID)
		if response := ev.RedirectResponse; response != nil { // the next request reuses the ID
			redirect := *e
			redirect.Status, redirect.Protocol, redirect.End = response.Status, response.Protocol, r.at(ev.Timestamp)
			r.byID[ev.RequestID+network.RequestID(e.URI)] = &redirect
		}
		e.Method, e.URI, e.Start, e.Sent = ev.Request.Method, address.RequestURI(), r.at(ev.Timestamp), r.at(ev.Timestamp)
	case *network.EventRequestWillBeSentExtraInfo:
		r.exchange(ev.RequestID).Header = header(ev.Headers)
	case *network.EventResponseReceivedExtraInfo:
		r.exchange(ev.RequestID).Status = ev.StatusCode
	case *network.EventRequestServedFromCache:
		r.exchange(ev.RequestID).Cached = true
	case *network.EventResponseReceived:
		e, response := r.exchange(ev.RequestID), ev.Response
		e.Protocol, e.Encoding, e.Cached = response.Protocol, header(response.Headers).Get("Content-Encoding"), e.Cached || response.FromDiskCache
		if timing := response.Timing; timing != nil && !e.Cached {
			e.Sent = r.epoch.Add(seconds(timing.RequestTime + timing.SendStart/1000))
		}
	case *network.EventDataReceived:
		r.exchange(ev.RequestID).Bytes += ev.EncodedDataLength
	case *network.EventLoadingFinished:
		e := r.exchange(ev.RequestID)
		e.End, e.Bytes = r.at(ev.Timestamp), int64(ev.EncodedDataLength)
	case *network.EventLoadingFailed:
		r.exchange(ev.RequestID).End = r.at(ev.Timestamp)
	}
}

// Waterfall is a page's requests, in the order in which it made them.
type Waterfall []Exchange

// Between returns the requests that started in a period.
func (r *Recorder) Between(from, to time.Time) (w Waterfall) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.byID {
		if !e.Start.Before(from) && !e.Start.After(to) {
			w = append(w, *e)
		}
	}
	slices.SortFunc(w, func(a, b Exchange) int { return a.Start.Compare(b.Start) })
	return w
}

// Network returns the requests that the server answered.
func (w Waterfall) Network() Waterfall {
	return slices.DeleteFunc(slices.Clone(w), func(e Exchange) bool { return !e.crossedNetwork() })
}

// CriticalChain returns the longest series of network requests, finished by a deadline, in which each was sent after
// the one before it had finished. Among series of equal length it prefers the requests that finished last.
func (w Waterfall) CriticalChain(deadline time.Time) (chain Waterfall) {
	done := slices.DeleteFunc(w.Network(), func(e Exchange) bool { return e.End.IsZero() || e.End.After(deadline) })
	slices.SortFunc(done, func(a, b Exchange) int { return a.End.Compare(b.End) })
	length := make([]int, len(done))
	longestBefore := func(n int, moment time.Time) int {
		best := -1
		for i := range n {
			if !done[i].End.After(moment) && (best < 0 || length[i] >= length[best]) {
				best = i
			}
		}
		return best
	}
	for i := range done {
		if previous := longestBefore(i, done[i].Sent); previous >= 0 {
			length[i] = length[previous] + 1
		}
	}
	for i := longestBefore(len(done), deadline); i >= 0; i = longestBefore(i, done[i].Sent) {
		chain = append(chain, done[i])
	}
	slices.Reverse(chain)
	return chain
}

// Table lists the requests, with their times in milliseconds since origin.
func (w Waterfall) Table(origin time.Time) string {
	const row = "%7v %7v %7v %9v %6v %-11v %-8v %-8v %v %v\n"
	var table strings.Builder
	fmt.Fprintf(&table, row, "start", "sent", "end", "bytes", "status", "source", "protocol", "encoding", "request", "")
	ms := func(t time.Time) any {
		if t.IsZero() {
			return "-"
		}
		return t.Sub(origin).Milliseconds()
	}
	for _, e := range w {
		fmt.Fprintf(&table, row, ms(e.Start), ms(e.Sent), ms(e.End), e.Bytes, e.Status, e.Source(), e.Protocol, e.Encoding, e.Method, strings.TrimSpace(e.URI+" "+e.Header.Get("Range")))
	}
	return table.String()
}
