package dispatch

import (
	"cmp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/library"
)

// Bucket is the leader's listing of the model bucket. The zero value means that none is connected.
type Bucket struct {
	Endpoint string                 // scheme and host
	Files    map[catalogue.ID]int64 // sizes; nil until a listing has succeeded
	Failed   bool                   // the last listing failed
}

// isLoading reports whether the first listing is still running. Links wait for it.
func (b Bucket) isLoading() bool { return b.Endpoint != "" && b.Files == nil && !b.Failed }

// withBucket returns a row with what the listing and the machines now say about its file in the
// bucket. The lock is held.
func (d *Dispatcher) withBucket(w World, row catalogue.Model) catalogue.Model {
	if w.Bucket.Failed && !row.UsesBucket() { // An outage doesn't correct a wrong file.
		return row
	}
	if size := w.Bucket.Files[row.ID]; size != row.Bucket.Size && !w.Bucket.isLoading() {
		row.Bucket = catalogue.BucketFile{Size: size}
		return row
	}
	var failure catalogue.Trouble
	for _, m := range d.machines {
		if f := m.bucketResults[row.ID]; f.Try == row.Wanted && f.Size == row.Bucket.Size && (failure == "" || failure.Passes()) {
			failure = cmp.Or(f.BucketTrouble, failure)
		}
		if p := m.fetches[row.ID]; (p.From == library.Bucket && p.Speed > 0 || m.bucketResults[row.ID].From == library.Bucket) && row.Bucket.Trouble.Passes() {
			row.Bucket.Trouble = ""
		}
	}
	if row.UsesBucket() {
		row.Bucket.Trouble = cmp.Or(failure, row.Bucket.Trouble)
	}
	return row
}

// noteBucketSuccesses replaces the failures of the models that have since arrived from the bucket.
func (m *machine) noteBucketSuccesses(w World) {
	for id, from := range m.ordered {
		row := w.Model(id)
		if c, has := m.Copy(id); from == library.Bucket && has && row.Judge(c) == "" {
			m.bucketResults[id] = library.Progress{From: from}
		}
	}
}

// noteBucketFailure keeps a reported failure, because the download from the link may end before the
// table is next updated.
func (m *machine) noteBucketFailure(w World, row catalogue.Model) {
	p := m.fetches[row.ID]
	trouble := catalogue.Trouble(cluster.Plain(string(p.BucketTrouble), 20))
	if trouble.Passes() {
		trouble = catalogue.NoAnswer
	}
	m.bucketResults[row.ID] = library.Progress{Try: p.Try, Size: w.Bucket.Files[row.ID], BucketTrouble: trouble}
}

// bucketNote says whether a model can come from the bucket, and otherwise what happens instead.
func (w World) bucketNote(row catalogue.Model) string {
	if w.Bucket.Endpoint == "" || w.Bucket.isLoading() || row.Owner != "" {
		return ""
	}
	var note string
	switch t := row.BucketTrouble(); {
	case w.Bucket.Failed:
		note = "Your model bucket can't be read"
	case t == "":
		return "In your model bucket."
	case t == catalogue.NoFile:
		note = "Not in your model bucket"
	case t == catalogue.WrongSize:
		note = "The file in your model bucket has the wrong size"
	case t.Passes():
		note = "The last download from your model bucket failed"
	default:
		note = "The file in your model bucket can't be used (" + t.Error() + ")"
	}
	if row.Link != "" {
		note += ", so downloads fall back to the model's link"
	}
	return note + "."
}
