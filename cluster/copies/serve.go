package copies

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
)

// verbBlob moves bytes: GET takes a blob, HEAD asks for it, PUT keeps one.
const verbBlob peer.Verb = "blob"

// Table is what says which jobs a worker holds; state.Machine is one.
type Table interface {
	Jobs(f func(*jobs.Table))
}

// Serve lets other nodes read this holder's blobs and keep theirs here. Only
// what is here is served: two holders that both lack a blob would else ask each
// other for it, and wait for each other.
// Core nodes may read any; a gpu-only node the inputs of a job that it holds,
// and may keep results of such a job, or its own description. named reports whether a
// row of the table names a file.
func Serve(s *peer.Server, store *blob.Dir, table Table, named func(cluster.Ref) bool) {
	serve(s, &holder{store: store, readable: store, table: table, lent: lent{named: named}})
}

// Serve is like the function Serve, but also streams offloaded blobs from this server's bucket.
func (m *Mirror) Serve(s *peer.Server, table Table) {
	serve(s, &holder{
		store: m.cfg.Local, readable: direct{m, m.cfg.Local.Open}, table: table,
		catchUp: m.cfg.CatchUp, noteRead: m.noteRead, lent: lent{named: m.Holds},
	})
}

func serve(s *peer.Server, h *holder) {
	peer.HandleStream(s, verbBlob, peer.Workers, func(w http.ResponseWriter, r *http.Request, who peer.Who) error {
		if l, err := leaseOf(r.URL.Query()); err == nil && h.catchUp != nil {
			if err := h.catchUp(r.Context(), l); err != nil {
				return err
			}
		}
		switch r.Method {
		case http.MethodGet, http.MethodHead:
			return h.get(w, r, who)
		case http.MethodPut:
			return h.put(w, r, who)
		}
		return cluster.Errorf(cluster.Invalid, "method %s is not supported for files", r.Method)
	})
}

type holder struct {
	store    *blob.Dir
	readable blob.Store // store, and the offloaded blobs
	table    Table
	catchUp  func(context.Context, jobs.Lease) error // may be nil
	noteRead func(cluster.Ref)                       // may be nil
	lent     lent
}

// leaseOf reads the lease in a request's query; the zero one if there is none.
func leaseOf(q url.Values) (jobs.Lease, error) {
	if q.Get("job") == "" {
		return jobs.Lease{}, nil
	}
	epoch, err := strconv.ParseUint(q.Get("epoch"), 10, 64)
	if err != nil {
		return jobs.Lease{}, cluster.Errorf(cluster.Invalid, "the request's job lease has an invalid epoch")
	}
	return jobs.Lease{
		Job:    jobs.ID{User: cluster.User(q.Get("user")), Prompt: q.Get("job")},
		Worker: cluster.WorkerID(q.Get("worker")), Epoch: epoch,
	}, nil
}

func leaseQuery(l jobs.Lease) url.Values {
	if l.Worker == "" {
		return url.Values{}
	}
	return url.Values{"user": {string(l.Job.User)}, "job": {l.Job.Prompt}, "worker": {string(l.Worker)}, "epoch": {strconv.FormatUint(l.Epoch, 10)}}
}

// mayRead lets a gpu-only node have the inputs of a job that it holds, and ask
// whether something that it has the digest of was kept.
func (h *holder) mayRead(who peer.Who, l jobs.Lease, ref cluster.Ref, bytes bool) error {
	if who.Believed(peer.OfOthers) {
		return nil
	}
	denied := cluster.Errorf(cluster.Forbidden, "machine %s is not running a job that needs this file", who.Name)
	if !who.Holds(l.Worker) {
		return denied
	}
	allowed := false
	h.table.Jobs(func(t *jobs.Table) {
		row, ok := t.Job(l.Job)
		if !ok || t.CheckLease(l) != nil {
			allowed = !bytes && t.JustFinished(l, cluster.Now().UnixMilli())
			return
		}
		allowed = !bytes
		for _, in := range row.Inputs {
			allowed = allowed || in.Ref == ref
		}
	})
	if !allowed {
		return denied
	}
	return nil
}

func (h *holder) get(w http.ResponseWriter, r *http.Request, who peer.Who) error {
	q := r.URL.Query()
	ref := cluster.Ref(q.Get("ref"))
	l, err := leaseOf(q)
	if err != nil {
		return err
	}
	asks := r.Method == http.MethodHead || q.Has("part") // only what is here
	if err := h.mayRead(who, l, ref, !asks); err != nil {
		return err
	}
	size, here := h.store.Has(r.Context(), ref)
	// Jobs and streams use a file. Any other download is a server replicating it.
	used := !asks && (l.Worker != "" || q.Has("verified"))
	if used && here && h.noteRead != nil {
		h.noteRead(ref)
	}
	switch {
	case r.Method == http.MethodHead:
	case q.Has("part"):
		return h.part(r.Context(), w, ref, q)
	case q.Has("from") && (!here || q.Has("verified")):
		return h.stream(r.Context(), w, ref, q)
	case q.Has("from"):
		return h.rest(w, ref, q)
	case q.Has("list") && blob.SumBytes(size) > 0:
		return h.list(w, r, ref, size)
	}
	if r.Method == http.MethodHead {
		size, ok := h.readable.Has(r.Context(), ref)
		if !ok {
			return cluster.Errorf(cluster.NotFound, "the file is not stored on this machine")
		}
		w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
		return nil
	}
	f, err := h.readable.Open(r.Context(), ref)
	if err != nil {
		return err
	}
	defer f.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.FormatInt(f.Size(), 10))
	_, _ = io.Copy(w, f) // the reader checks the digest: a break is its to find
	return nil
}

// stream answers with verified bytes from some offset on, from the disk or the bucket. An offloaded
// blob has no chunk list, so it is sent whole unless the reader already has a list.
func (h *holder) stream(ctx context.Context, w http.ResponseWriter, ref cluster.Ref, q url.Values) error {
	from, err := number(q, "from")
	if err != nil {
		return err
	}
	// Verifying a large local file may outlast this request. The next one then finds it verified.
	f, err := h.readable.Open(context.WithoutCancel(ctx), ref)
	if err != nil {
		return err
	}
	defer f.Close()
	if from > f.Size() {
		return cluster.Errorf(cluster.Invalid, "file %s has no data at offset %d", ref.Short(), from)
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.FormatInt(f.Size()-from, 10))
	w.WriteHeader(http.StatusPartialContent)
	_, _ = io.Copy(w, io.NewSectionReader(f, from, f.Size()-from)) // The reader notices a short body.
	return nil
}

func (h *holder) put(w http.ResponseWriter, r *http.Request, who peer.Who) error {
	l, err := leaseOf(r.URL.Query())
	if err != nil {
		return err
	}
	rest := r.URL.Query().Has("from")
	body := io.Reader(arriving{r.Body, http.NewResponseController(w)})
	if !who.Believed(peer.OfOthers) {
		most, err := h.mayBring(who, l, rest)
		if err != nil {
			return err
		}
		body = &atMost{body, most}
	}
	if rest {
		return h.putRest(w, r, body, who)
	}
	ref, size, err := h.store.Put(r.Context(), body, r.ContentLength)
	if err != nil {
		return err
	}
	h.brought(who, ref, size)
	return answerKept(w, kept{ref, size})
}

// mayBring is how many bytes a machine that only runs jobs may bring: results of a job
// that it holds or has just finished, or without one its own description.
func (h *holder) mayBring(who peer.Who, l jobs.Lease, rest bool) (most int64, err error) {
	switch {
	case l.Worker == "" && rest:
		return 0, cluster.Errorf(cluster.Forbidden, "machine %s is not running a job that produced this file", who.Name)
	case l.Worker != "" && !who.Holds(l.Worker):
		return 0, cluster.Errorf(cluster.Forbidden, "GPU %.100q does not belong to machine %s", string(l.Worker), who.Name)
	case l.Worker != "":
		h.table.Jobs(func(t *jobs.Table) {
			if !t.JustFinished(l, cluster.Now().UnixMilli()) { // its proxies may follow
				err = t.CheckLease(l)
			}
		})
	}
	left, lerr := h.store.Left()
	if err != nil || lerr != nil {
		return 0, errors.Join(err, lerr)
	}
	most = h.lent.room(who.Node, left, time.Now())
	if l.Worker == "" {
		most = min(most, peer.MaxCaps)
	}
	return most, nil
}

func (h *holder) brought(who peer.Who, ref cluster.Ref, size int64) {
	if !who.Believed(peer.OfOthers) {
		h.lent.note(who.Node, ref, size, time.Now())
	}
}

// kept is what a node says that it has; without a name it has only so much of it.
type kept struct {
	Ref  cluster.Ref `cbor:"1,keyasint"`
	Size int64       `cbor:"2,keyasint"`
}

func answerKept(w http.ResponseWriter, what kept) error {
	raw, err := cluster.Marshal(what)
	if err != nil {
		return fmt.Errorf("could not encode the response: %w", err)
	}
	_, _ = w.Write(raw) // the sender asks again when it does not hear
	return nil
}
