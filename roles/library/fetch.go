package library

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/weights"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/library/download"
)

// fetch is a model that was ordered. The library's lock guards it.
type fetch struct {
	Fetch
	stop    func() // nil while no attempt runs
	file    *download.File
	at      string     // its path, once that is chosen
	route   *hub.Route // kept across attempts, so that a hub counts the download once
	trouble catalogue.Trouble
	anew    bool                         // it was thrown away once
	refuses map[cluster.NodeID]time.Time // until when

	bucketTrouble catalogue.Trouble

	counted     time.Time
	have, speed int64
}

// restAfter is how long a source is left alone after trouble that may pass.
const restAfter = 20 * time.Second

func (f *fetch) progress() Progress {
	p := Progress{ID: f.ID, Try: f.Try, BucketTrouble: f.bucketTrouble}
	for source, until := range f.refuses {
		if time.Now().Before(until) {
			p.Refuses = append(p.Refuses, source)
		}
	}
	if f.stop != nil {
		p.From = f.From
	}
	if f.file == nil {
		return p
	}
	if have, since := f.file.Have(), time.Since(f.counted); since >= Beat/2 {
		speed := (have - f.have) * 1000 / since.Milliseconds()
		f.counted, f.have, f.speed = time.Now(), have, (3*cmp.Or(f.speed, speed)+speed)/4
		if speed > 0 {
			f.trouble = ""
		}
		if speed > 0 && f.From == Bucket {
			f.bucketTrouble = ""
		}
	}
	p.Have, p.Size, p.Speed = f.have, f.file.Size(), f.speed
	return p
}

// follow lets exactly the ordered fetches run. What has come of one that only waits stays.
func (l *Library) follow(ctx context.Context, running *sync.WaitGroup, o Orders) {
	l.limit.SetLimit(cmp.Or(rate.Limit(o.Rate), rate.Inf))
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, f := range l.fetches {
		switch i := slices.IndexFunc(o.Fetch, func(o Fetch) bool { return o.ID == id }); {
		case f.stop != nil && (i < 0 || o.Fetch[i] != f.Fetch):
			f.stop()
		case i < 0:
			delete(l.fetches, id)
			running.Go(func() { download.Abandon(partName(f.at), 0) })
		case o.Fetch[i].Try != f.Try:
			f.Try, f.trouble, f.bucketTrouble, f.route = o.Fetch[i].Try, "", "", l.newRoute(id)
			clear(f.refuses)
		}
	}
	for _, order := range o.Fetch {
		f := cmp.Or(l.fetches[order.ID], &fetch{route: l.newRoute(order.ID), refuses: map[cluster.NodeID]time.Time{}})
		if order.From == "" || order.ID.Check() != nil || f.stop != nil || time.Now().Before(f.refuses[order.From]) || l.has(order) {
			continue
		}
		ctx, stop := context.WithCancel(ctx)
		f.Fetch, f.stop, l.fetches[order.ID] = order, stop, f
		route := f.route
		if order.From == Bucket {
			route = hub.NewPresignedRoute(func(ctx context.Context) (string, error) { return l.cfg.SignBucket(ctx, order.ID) })
		}
		order.Link = order.Link.Via(route)
		running.Go(func() {
			defer stop()
			l.ended(ctx, f, l.attempt(ctx, f, order))
		})
	}
}

func (l *Library) newRoute(id catalogue.ID) *hub.Route {
	if l.cfg.Sign == nil || id.Owner != "" {
		return hub.NewRoute()
	}
	return hub.NewSignedRoute(func(ctx context.Context) (string, error) { return l.cfg.Sign(ctx, id) })
}

// has reports whether what is ordered has come since the report. The lock is held.
func (l *Library) has(o Fetch) bool {
	for _, f := range l.files {
		if f.ID == o.ID {
			return f.Trouble == "" && !f.Wrong
		}
	}
	return false
}

func (l *Library) halt() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.fetches {
		if f.stop != nil {
			f.stop()
		}
	}
}

// errAgain ends an attempt for which no source is to blame.
var errAgain = errors.New("restarting the download")

func (l *Library) ended(ctx context.Context, f *fetch, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f.stop, f.file = nil, nil
	switch trouble := catalogue.TroubleOf(err); {
	case err == nil:
		delete(l.fetches, f.ID)
		l.cfg.Logger.Info("model downloaded", "model", f.ID.String(), "from", f.From)
		select {
		case l.news <- struct{}{}:
		default:
		}
	case ctx.Err() == nil && !errors.Is(err, errAgain):
		if trouble != f.trouble {
			l.cfg.Logger.Warn("model download failed", "model", f.ID.String(), "from", f.From, "err", err)
		}
		later, _ := errors.AsType[hub.Later](err)
		if f.trouble, f.refuses[f.From] = trouble, time.Now().Add(max(restAfter, time.Duration(later))); !trouble.Passes() {
			f.refuses[f.From] = time.Now().AddDate(1, 0, 0) // until somebody asks again
		}
		switch {
		case f.From != Bucket:
		case trouble == catalogue.DiskFull || trouble == catalogue.Unwritable: // The link would fail too, and must not overtake the bucket.
			f.refuses[Outside] = f.refuses[Bucket]
		case trouble.Passes():
			f.bucketTrouble = trouble
		default: // The link is tried next, so the download hasn't failed yet.
			f.bucketTrouble, f.trouble = trouble, ""
		}
	}
}

func (l *Library) attempt(ctx context.Context, f *fetch, o Fetch) error {
	if o.Size == 0 { // this machine may have a token that the leader has not
		facts, err := l.cfg.Hub.Look(ctx, o.Link)
		if err != nil {
			return err
		}
		if o.Size, o.SHA256 = facts.Size, cmp.Or(o.SHA256, facts.SHA256); o.SHA256 == facts.SHA256 {
			o.Link.URL = cmp.Or(facts.Pinned, o.Link.URL)
		}
	}
	places, err := l.places(o)
	if err != nil {
		return err
	}
	if linked, err := l.linkOriginal(o, places); linked || err != nil {
		return err
	}
	part, at, err := l.begin(ctx, o, places)
	if err != nil {
		return err
	}
	defer part.Close()
	had := part.Have()
	l.mu.Lock()
	f.file, f.at, f.have, f.speed, f.counted = part, at, had, 0, time.Now()
	l.mu.Unlock()
	sum, err := part.Fill(ctx, l.source(o), l.limit)
	if err != nil {
		if part.Have() == 0 {
			part.Discard() // or a closed gate would hold 40 GB
		}
		return err
	}
	trouble := weights.Check(at, part, o.Size)
	if trouble == "" && o.SHA256 != "" && sum != o.SHA256 {
		trouble = catalogue.WrongDigest
	}
	if trouble == "" {
		o.SHA256 = sum
		return l.install(o, at, part.Name)
	}
	part.Discard()
	if had > 0 && !f.anew { // the wrong bytes may be another source's
		f.anew = true
		return errAgain
	}
	return trouble
}

// places returns where a download may go: over the file that it replaces, or else into any download folder.
func (l *Library) places(o Fetch) (places []string, err error) {
	into, below := l.cfg.Into, path.Join(o.ID.Folder, o.ID.Name)
	if o.ID.Owner != "" {
		saved := l.cfg.Rooms.Saved(o.ID.Owner)
		into, below = l.cfg.Own, path.Join(o.ID.Folder, saved, private.StoredName(saved, o.ID.Folder, o.ID.Name))
	}
	l.scan()
	l.mu.Lock()
	here, replaces := l.has(o), ""
	for at, f := range l.files {
		if f.ID == o.ID {
			replaces = at
		}
	}
	l.mu.Unlock()
	switch {
	case here || !l.mayReplace(o, replaces): // The leader hadn't heard of this file yet.
		return nil, errAgain
	case replaces != "":
		return []string{replaces}, nil
	}
	for _, dir := range into {
		makeFolders(dir, path.Dir(below))
		places = append(places, filepath.Join(dir, below))
	}
	return places, nil
}

// begin opens the download in the first place that takes it.
func (l *Library) begin(ctx context.Context, o Fetch, places []string) (_ *download.File, _ string, failed error) {
	identity := cmp.Or(string(o.SHA256), o.Link.URL)
	for _, at := range places {
		part, err := download.Open(ctx, partName(at), o.Size, identity)
		if errors.Is(err, catalogue.DiskFull) {
			if err = l.makeRoom(ctx, o, at); err == nil {
				part, err = download.Open(ctx, partName(at), o.Size, identity)
			}
		}
		if errors.Is(err, download.ErrBusy) {
			return nil, "", errAgain
		}
		if err == nil {
			return part, at, nil
		}
		failed = errors.Join(failed, err)
	}
	return nil, "", failed
}

// makeFolders never makes dir itself, which may be a share that is not mounted yet. What fails shows when
// the file is opened.
func makeFolders(dir, below string) {
	for name := range strings.SplitSeq(below, "/") {
		if dir = filepath.Join(dir, name); os.Mkdir(dir, 0o755) == nil {
			_ = os.Chmod(dir, 0o755) // whatever the umask: ComfyUI is another user
		}
	}
}

func (l *Library) source(o Fetch) download.Source {
	return func(ctx context.Context, from, to int64) (io.ReadCloser, bool, error) {
		if o.From == Outside || o.From == Bucket {
			body, whole, err := l.cfg.Hub.Range(ctx, o.Link, o.Size, from, to)
			if errors.Is(err, hub.ErrNeedsRelay) {
				return l.cfg.Relay(ctx, o.ID, from, to)
			}
			return body, whole, err
		}
		r, err := l.cfg.Peer(ctx, o.From, o.SHA256, from, to)
		return r, false, err
	}
}

// install puts a verified file in its place. One that stood there and looks sound is set aside: it may be
// somebody's only copy of another model.
func (l *Library) install(o Fetch, at string, moveTo func(at string) error) error {
	l.looking.Lock()
	defer l.looking.Unlock()
	old, err := os.Stat(at)
	if !l.mayReplace(o, at) { // It appeared during the download.
		return errAgain
	}
	if err == nil && o.ID.Owner == "" && look(at, old.Size()) == "" {
		aside := fmt.Sprintf("%s.replaced-%d", at, time.Now().Unix())
		if os.Rename(at, aside) != nil {
			return catalogue.Unwritable
		}
		l.cfg.Logger.Warn("renamed an existing file that had the same name as the downloaded model; delete the renamed file if it is not needed", "path", aside)
	}
	if err := moveTo(at); err != nil {
		return err
	}
	info, err := os.Stat(at)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.enter(at, &file{Copy: catalogue.Copy{ID: o.ID, Size: o.Size, SHA256: o.SHA256, Verified: o.Verify}, Stamp: stampOf(info), released: true})
	l.dirty = true
	return nil
}

var errNotHere = cluster.Errorf(cluster.NotFound, "this model is not on this machine")

func (l *Library) open(sum cluster.Ref, from int64) (io.ReadCloser, error) {
	found := ""
	l.mu.Lock()
	for at, f := range l.files {
		if f.SHA256 == sum && f.Trouble == "" {
			found = at
		}
	}
	l.mu.Unlock()
	f, err := os.Open(found)
	if err != nil {
		return nil, errNotHere
	}
	if _, err := f.Seek(from, io.SeekStart); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Send writes the bytes from..to-1 of a model, also of one that is still coming. NotFound: nothing was written.
func (l *Library) Send(ctx context.Context, w io.Writer, sum cluster.Ref, from, to int64) error {
	if !sum.Valid() || from < 0 {
		return errNotHere
	}
	if f, err := l.open(sum, from); err == nil {
		defer f.Close()
		_, err = io.CopyN(w, f, to-from)
		return err
	}
	var part *download.File
	l.mu.Lock()
	for _, f := range l.fetches {
		if f.SHA256 == sum && f.From == Outside {
			part = cmp.Or(part, f.file)
		}
	}
	l.mu.Unlock()
	if part == nil {
		return errNotHere
	}
	return part.Send(ctx, w, from, to)
}
