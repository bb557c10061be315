package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
)

// Head is what is shown of a backup.
type Head struct {
	Name, Node string
	Made       time.Time
	Index      uint64
	Files      int
	Bytes      int64
	Missing    int
	Lost       []string        // paths
	Lineage    cluster.Lineage // without a generation if an earlier release wrote it
	Term       uint64          // of the entry at Index; 0 if an earlier release wrote it
	Terms      cluster.Terms   // the log's earlier terms

	encrypted        []string  // objects that only its kind has
	follows, arrived time.Time // see setArrivals
}

// Head of the backup.
func (m *Manifest) Head() Head {
	h := Head{Name: m.Name, Node: m.Node, Made: m.Made, Index: m.Index, Term: m.Term, Files: len(m.Blobs), Bytes: m.Bytes(), Missing: len(m.Missing), Lost: m.LostPaths("", ""), encrypted: []string{m.Table.File}}
	h.Lineage = cluster.Lineage{Cluster: cluster.WorkshopID(m.Workshop), Generation: m.Generation}
	h.Terms, h.follows = m.Terms, m.Follows
	if m.Secrets != nil {
		h.encrypted = append(h.encrypted, m.Secrets.File)
	}
	return h
}

// List reads all manifests, the newest first. One that cannot be read is an
// error beside the others.
func (v *Vault) List(ctx context.Context) ([]Head, error) {
	if _, err := v.marker(ctx); err != nil {
		return nil, err
	}
	stored, err := v.storedTimes(ctx)
	if err != nil {
		return nil, err
	}
	var out []Head
	var bad []string
	for base := range stored {
		h, err := v.headOf(ctx, base)
		err = v.diagnose(ctx, err)
		switch code := cluster.CodeOf(err); {
		case err == nil:
			out = append(out, h)
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case code == cluster.Unavailable, code == cluster.Forbidden:
			return nil, err
		case code == cluster.Conflict:
			bad = append(bad, base+" (written by a newer version of ComfyuME: install that version or a newer one)")
		case code != cluster.NotFound: // else it was thinned out meanwhile
			bad = append(bad, base)
		}
	}
	setArrivals(out, stored)
	SortNewestFirst(out)
	if len(bad) > 0 {
		slices.Sort(bad)
		return out, cluster.Errorf(cluster.Internal, "these backup manifests cannot be read: %s", strings.Join(bad, ", "))
	}
	return out, nil
}

// headOf reads a manifest once: they never change.
func (v *Vault) headOf(ctx context.Context, name string) (Head, error) {
	v.read.Lock()
	h, ok := v.read.heads[name]
	v.read.Unlock()
	if ok {
		return h, nil
	}
	m, err := v.manifest(ctx, name)
	if err != nil {
		return Head{}, err
	}
	h = m.Head()
	v.read.Lock()
	v.read.heads[name] = h
	v.read.Unlock()
	return h, nil
}

// manifest reads one. Names in it lead nowhere but into the place.
func (v *Vault) manifest(ctx context.Context, name string) (*Manifest, error) {
	raw, err := small(ctx, v.shelf, manifests+name+".json")
	if err != nil {
		return nil, err
	}
	var m Manifest
	err = json.Unmarshal(raw, &m)
	if m.Schema == 1 && m.Table.File == path.Base(m.Table.File) { // made before tables were encrypted
		m.Schema, m.Table.File = schema, tables+m.Table.File
	}
	if m.Schema > schema {
		return nil, cluster.Errorf(cluster.Conflict, "the backup manifest %s was written by a newer version of ComfyuME (format %d): install that version or a newer one", name, m.Schema)
	}
	if err != nil || !m.sound() || m.Name != name {
		return nil, cluster.Errorf(cluster.Invalid, "the backup manifest %s cannot be read", name)
	}
	return &m, nil
}

func (m *Manifest) sound() bool {
	in := func(o *Object, folder string) bool {
		return o == nil || strings.HasPrefix(o.File, folder) && path.Clean(o.File) == o.File && path.Dir(o.File)+"/" == folder
	}
	if m.Schema != schema || m.Table.File == "" || !in(&m.Table, tables) || !in(m.Secrets, secrets) {
		return false
	}
	for _, b := range m.Blobs {
		if !b.Ref.Valid() || b.Bytes < 0 {
			return false
		}
	}
	for _, f := range m.Files {
		if !f.Ref.Valid() || f.Path == "" || path.Clean("/"+f.Path) != "/"+f.Path {
			return false
		}
	}
	return true
}

// Find is the backup of a name, or the newest one for "". A time, in RFC 3339 or
// as "2006-01-02 15:04" of this machine's clock, means the newest one made before it.
func (v *Vault) Find(ctx context.Context, name string) (*Manifest, error) {
	all, err := v.List(ctx)
	if len(all) == 0 && err != nil {
		return nil, err
	}
	at, isTime := ParseTime(name, cluster.TimeZone{})
	for i := range all {
		if all[i].Name == name || name == "" || isTime && !all[i].Made.After(at) {
			return v.manifest(ctx, all[i].Name)
		}
	}
	switch {
	case name == "":
		return nil, cluster.Errorf(cluster.NotFound, "there are no backups in %s yet", v.Place())
	case isTime:
		return nil, cluster.Errorf(cluster.NotFound, "%s has no backup from %s or earlier: %s", v.Place(), at.Format(time.RFC3339), cure.BackupList.Say())
	}
	return nil, cluster.Errorf(cluster.NotFound, "there is no backup %q in %s: %s", name, v.Place(), cure.BackupList.Say())
}

// ParseTime reads a time that selects a backup, and reports whether text is one. A time without an
// offset is in the given zone.
func ParseTime(text string, zone cluster.TimeZone) (time.Time, bool) {
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t, true
	}
	for _, form := range []string{time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04", time.DateOnly} {
		if t, err := zone.Parse(form, text); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// open reads an encrypted object, compared with its digest, and opens it.
func (v *Vault) open(ctx context.Context, what string, o *Object, k Key) ([]byte, error) {
	raw, err := small(ctx, v.shelf, o.File)
	if err != nil {
		return nil, v.diagnose(ctx, err)
	}
	if sum := sha256.Sum256(raw); hex.EncodeToString(sum[:]) != o.SHA256 {
		return nil, cluster.Errorf(cluster.Internal, "%s is corrupt: choose a different backup (%s)", what, cure.BackupList.Say())
	}
	if !strings.HasSuffix(o.File, sealedEnd) {
		return raw, nil
	}
	r, err := unseal(bytes.NewReader(raw), k)
	if err != nil {
		return nil, err
	}
	plain, err := io.ReadAll(r)
	if err != nil {
		return nil, cluster.Errorf(cluster.Internal, "%s cannot be decrypted (%v): choose a different backup", what, err)
	}
	return plain, nil
}

// OpenTable returns a backup's table, compared with its digest.
func (v *Vault) OpenTable(ctx context.Context, m *Manifest, k Key) ([]byte, error) {
	return v.open(ctx, "the workshop data in backup "+m.Name, &m.Table, k)
}

// OpenSecrets returns the own files of the machine that made a backup, by name.
func (v *Vault) OpenSecrets(ctx context.Context, m *Manifest, k Key) (map[string][]byte, error) {
	if m.Secrets == nil {
		return nil, cluster.Errorf(cluster.NotFound, "backup %s does not include the server's secrets and identity files", m.Name)
	}
	raw, err := v.open(ctx, "the secrets archive in backup "+m.Name, m.Secrets, k)
	if err != nil {
		return nil, err
	}
	var out map[string][]byte
	if err := json.Unmarshal(raw, &out); err != nil {
		return nil, cluster.Errorf(cluster.Internal, "the secrets archive in backup %s cannot be read: choose a different backup", m.Name)
	}
	return out, nil
}

// OpenBlob reads a file of any backup. At its end wrong bytes are an error: whoever
// stores them has to read to there.
func (v *Vault) OpenBlob(ctx context.Context, ref cluster.Ref) (io.ReadCloser, int64, error) {
	if !ref.Valid() {
		return nil, 0, cluster.Errorf(cluster.NotFound, "no such file")
	}
	r, n, err := v.shelf.Open(ctx, blobName(ref))
	if err != nil {
		return nil, 0, err
	}
	return &checked{r: r, sum: newSum(), ref: ref, v: v}, n, nil
}

// checked compares what was read with its name.
type checked struct {
	r   io.ReadCloser
	sum sum
	ref cluster.Ref
	v   *Vault
}

func (c *checked) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	_, _ = c.sum.Write(p[:n]) // a hash never fails
	if errors.Is(err, io.EOF) && c.sum.hex() != string(c.ref) {
		c.v.found(blobName(c.ref), false)
		return n, cluster.Errorf(cluster.Internal, "file %s in %s is corrupt", c.ref.Short(), c.v.Place())
	}
	return n, err
}

func (c *checked) Close() error { return c.r.Close() }

// found notes how an object was when it was read.
func (v *Vault) found(name string, whole bool) {
	v.read.Lock()
	defer v.read.Unlock()
	if whole {
		v.read.at[name] = time.Now()
		delete(v.read.damaged, name)
		return
	}
	delete(v.read.at, name)
	v.read.damaged[name] = true
}

// look reads an object and compares it with its digest. A damaged one is set aside;
// the next run copies it again.
func (v *Vault) look(ctx context.Context, name, digest string) (n int64, err error) {
	r, _, err := v.shelf.Open(ctx, name)
	if err == nil {
		s := newSum()
		n, err = io.Copy(s, &stoppable{ctx, r})
		if err = errors.Join(err, r.Close()); err == nil && s.hex() != digest {
			err = cluster.Errorf(cluster.Internal, "%s in %s is corrupt", name, v.Place())
			v.quarantine(ctx, name)
		}
	}
	if ctx.Err() != nil {
		return n, context.Cause(ctx)
	}
	err = v.diagnose(ctx, err)
	if code := cluster.CodeOf(err); err == nil || code == cluster.Internal || code == cluster.NotFound {
		v.found(name, err == nil)
	}
	return n, err
}

// quarantine moves a corrupt object aside, unless it is offloaded: that may be the only copy, and
// its intact segments can still be read.
func (v *Vault) quarantine(ctx context.Context, name string) {
	v.quarantining.Lock()
	defer v.quarantining.Unlock()
	if rest, isBlob := strings.CutPrefix(name, blobs); isBlob {
		if _, err := v.shelf.Size(ctx, offloaded+rest); cluster.CodeOf(err) != cluster.NotFound {
			v.log.Error("found a corrupt backup file; the next backup will replace it if there is another copy", "name", name)
			return
		}
	}
	if err := v.shelf.Move(ctx, name, aside+path.Base(name)); err != nil {
		v.log.Warn("could not quarantine a corrupt file", "name", name, "err", err)
	}
	v.log.Error("quarantined a corrupt backup file; the next backup will copy it again", "name", name)
}

// Verify reads every byte of a backup and returns the files that are damaged or
// gone. An error says that not all was read.
func (v *Vault) Verify(ctx context.Context, m *Manifest) (bad []cluster.Ref, err error) {
	for _, o := range []*Object{&m.Table, m.Secrets} {
		if o == nil {
			continue
		}
		if _, err := v.look(ctx, o.File, o.SHA256); err != nil {
			return nil, err
		}
	}
	for _, b := range m.Blobs {
		n, err := v.look(ctx, blobName(b.Ref), string(b.Ref))
		switch code := cluster.CodeOf(err); {
		case ctx.Err() != nil:
			return bad, context.Cause(ctx)
		case code == cluster.Unavailable, code == cluster.Forbidden:
			return bad, err
		case err != nil, n != b.Bytes:
			bad = append(bad, b.Ref)
		}
	}
	return bad, nil
}

// Reread reads some of a backup's files again, those first that were not read for
// the longest time, until about that many bytes are read. It returns those that are
// damaged or gone.
func (v *Vault) Reread(ctx context.Context, m *Manifest, budget int64) (bad []cluster.Ref, err error) {
	order := slices.Clone(m.Blobs)
	v.read.Lock()
	slices.SortStableFunc(order, func(a, b Blob) int { return v.read.at[blobName(a.Ref)].Compare(v.read.at[blobName(b.Ref)]) })
	v.read.Unlock()
	for _, b := range order {
		if budget <= 0 || ctx.Err() != nil {
			return bad, context.Cause(ctx)
		}
		budget -= b.Bytes + 4096 // many small ones take their time as well
		_, err := v.look(ctx, blobName(b.Ref), string(b.Ref))
		switch code := cluster.CodeOf(err); {
		case ctx.Err() != nil:
			return bad, context.Cause(ctx)
		case code == cluster.Internal, code == cluster.NotFound:
			bad = append(bad, b.Ref)
		case err != nil:
			return bad, err
		}
	}
	return bad, nil
}
