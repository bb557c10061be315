package files

import "github.com/ahelme/comfyume/cluster"

// Bounds of what one user keeps in the table, all of which is in the memory of every
// node that holds it. Gateways ask Fits before they propose a change. What is brought
// over from elsewhere is taken as it is.
const (
	MaxSettings      = 2000
	MaxSettingsBytes = 1 << 20 // with their names
	MaxDocs          = 5000    // of any size
	MaxDocsBytes     = 1 << 30 // of which those over MaxInline, and over the next bound, lie on disks
	MaxDocsInline    = 8 << 20 // bytes of those that stand in their rows
	MaxUploads       = 20_000  // files that are not results of jobs
)

// Fits refuses, with Quota, a change with which a user would have more than the
// bounds. A change that makes it less is always let in.
func (t *Table) Fits(cmd cluster.Command) error {
	switch c := cmd.(type) {
	case *PutSettings:
		return t.settingsFit(c)
	case *PutDoc:
		return t.docFits(c)
	case *PutInput:
		n := 0
		for _, f := range t.read(c.User).files {
			if f.Prompt == "" && f.Given == 0 {
				n++
			}
		}
		if _, there := t.read(c.User).files[c.Place]; n >= MaxUploads && !(there && c.Overwrite) {
			return cluster.Errorf(cluster.Quota, "You've reached the limit of %d uploaded files. Delete some on the My files page (/%s/workshop/files) and try again.", n, c.User)
		}
	}
	return nil
}

func (t *Table) settingsFit(c *PutSettings) error {
	have := t.read(c.User).settings
	var before, after int
	with := make(map[string]int, len(have)+len(c.Settings))
	for k, v := range have {
		with[k] = len(k) + len(v)
		before += with[k]
	}
	for _, s := range c.Settings {
		if delete(with, s.Key); s.Value != nil {
			with[s.Key] = len(s.Key) + len(s.Value)
		}
	}
	for _, n := range with {
		after += n
	}
	if len(with) > MaxSettings && len(with) > len(have) || after > MaxSettingsBytes && after > before {
		return cluster.Errorf(cluster.Quota, "Couldn't save this setting. It would bring your total to %d settings (%s), and the limit is %d settings (%s).", len(with), gigabytes(int64(after)), MaxSettings, gigabytes(MaxSettingsBytes))
	}
	return nil
}

func (t *Table) docFits(c *PutDoc) error {
	docs := t.read(c.User).docs
	old := docs[c.Path]
	if old == nil && len(docs) >= MaxDocs {
		return cluster.Errorf(cluster.Quota, "Couldn't save: you've reached the limit of %d workflows and documents. Delete some and try again.", len(docs))
	}
	var have int64
	for _, d := range docs {
		have += d.Size
	}
	with := have + c.Size
	if old != nil {
		with -= old.Size
	}
	if with > MaxDocsBytes && with > have {
		return cluster.Errorf(cluster.Quota, "Couldn't save: your workflows and documents would be %s over the limit of %s. Delete some and try again.", gigabytes(with-MaxDocsBytes), gigabytes(MaxDocsBytes))
	}
	return nil
}

// Inline reports whether a document is to stand in its row: a large one is a blob, and
// so are those of somebody who has many.
func (t *Table) Inline(c *PutDoc) bool {
	sum := c.Size
	for path, d := range t.read(c.User).docs {
		if path != c.Path {
			sum += int64(len(d.Data))
		}
	}
	return c.Size <= MaxInline && sum <= MaxDocsInline
}
