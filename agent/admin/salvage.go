package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/accounts"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/comfy"
)

// Left is what one history that this node left behind has and the table lacks.
type Left struct {
	consensus.Aside
	Jobs     []string `json:"jobs"`      // USER/ID (state) of jobs that are not in the table
	Docs     []string `json:"documents"` // USER/PATH of documents that are not there, or are newer
	Files    int      `json:"files"`     // inputs and outputs
	Accounts []string `json:"accounts"`  // people whose password was set there; nothing is done about it
	// MissingAccounts are those of Accounts that the workshop does not have at all.
	MissingAccounts []string `json:"missing_accounts,omitempty"`
}

// LeftBehind answers GET /api/raft/salvage.
type LeftBehind struct {
	Schema int    `json:"schema_version"`
	Left   []Left `json:"left"`
}

// asides are the histories that this node left behind, and the core to compare
// them with.
func (a *API) asides() (*node.Core, []consensus.Aside, error) {
	c, err := a.core()
	if err != nil {
		return nil, nil, err
	}
	asides, err := c.Raft.Asides()
	return c, asides, err
}

// leftBehind lists what the histories that this node left behind have.
func (a *API) leftBehind(ctx context.Context) (LeftBehind, error) {
	out := LeftBehind{Schema: 1, Left: []Left{}}
	a.archives.reading.Lock()
	defer a.archives.reading.Unlock()
	c, asides, err := a.asides()
	if err != nil {
		return out, err
	}
	for _, aside := range asides {
		s, err := NewSalvage(ctx, c, aside)
		if err != nil {
			return out, err
		}
		out.Left = append(out.Left, s.List())
	}
	return out, nil
}

type salvageRequest struct {
	Name string `query:"name"`
}

// salvage brings back what a history that was left behind has.
func (a *API) salvage(ctx context.Context, in salvageRequest) (Left, error) {
	a.archives.reading.Lock()
	defer a.archives.reading.Unlock()
	c, asides, err := a.asides()
	if err != nil {
		return Left{}, err
	}
	i := slices.IndexFunc(asides, func(x consensus.Aside) bool { return x.Name == in.Name })
	if i < 0 {
		return Left{}, cluster.Errorf(cluster.NotFound, "there is no archive %q on this server; %s", in.Name, cure.SeeSalvage.Say())
	}
	s, err := NewSalvage(ctx, c, asides[i])
	if err != nil {
		return Left{}, err
	}
	s.Propose, s.Blobs = c.Propose.As(cluster.Actor(ctx)), a.node.Store()
	if err = s.Restore(ctx); err == nil {
		err = c.Raft.Settle(in.Name)
	}
	return s.List(), err
}

// Salvage compares a history that was left behind with the table.
type Salvage struct {
	aside   consensus.Aside
	Propose cluster.Proposer
	Blobs   blob.Store

	jobs     []jobs.Job
	docs     map[cluster.User][]files.Doc
	files    map[cluster.User][]files.File
	said     map[cluster.User][]takes.Take // with a mark or a note that the table lacks
	accounts []string
	missing  []string // of accounts
}

// NewSalvage reads a history that was left behind and finds what the table lacks.
func NewSalvage(ctx context.Context, c *node.Core, aside consensus.Aside) (*Salvage, error) {
	m, err := c.Raft.Salvage(ctx, aside.Name)
	if err != nil {
		return nil, err
	}
	old, ok := m.(*state.Machine)
	if !ok {
		return nil, fmt.Errorf("the archive has an unexpected type: %T", m)
	}
	s := &Salvage{aside: aside, docs: map[cluster.User][]files.Doc{}, files: map[cluster.User][]files.File{}, said: map[cluster.User][]takes.Take{}}
	var known []people.Person
	old.People(func(t *people.Table) { known = t.People() })
	old.Jobs(func(t *jobs.Table) {
		t.Rows(func(j *jobs.Job) bool { s.jobs = append(s.jobs, *j); return true })
	})
	c.Machine.Jobs(func(t *jobs.Table) {
		s.jobs = slices.DeleteFunc(s.jobs, func(j jobs.Job) bool {
			_, there := t.Job(j.ID)
			return there || j.Priority == jobs.Overnight && !j.State.Ended() // its night, which would start it, stays behind
		})
	})
	for _, p := range known {
		s.compareFiles(c, old, p.Name)
	}
	c.Machine.People(func(t *people.Table) {
		for _, p := range known {
			now, there := t.Person(p.Name)
			if !there || now.Hash != p.Hash && p.Changed > now.Changed {
				s.accounts = append(s.accounts, string(p.Name))
			}
			if !there {
				s.missing = append(s.missing, string(p.Name))
			}
		}
	})
	return s, nil
}

// compareFiles finds a user's documents and media files that the table lacks.
func (s *Salvage) compareFiles(c *node.Core, old *state.Machine, u cluster.User) {
	old.Files(func(t *files.Table) {
		for _, d := range t.Docs(u, "") {
			if full, ok := t.Doc(u, d.Path); ok && !full.Gone {
				s.docs[u] = append(s.docs[u], full)
			}
		}
		for _, area := range []files.Area{files.Input, files.Output, files.Temp} {
			s.files[u] = append(s.files[u], t.Files(u, area)...)
		}
	})
	c.Machine.Files(func(t *files.Table) {
		s.docs[u] = slices.DeleteFunc(s.docs[u], func(d files.Doc) bool {
			now, there := t.Doc(u, d.Path)
			return there && (now.Modified >= d.Modified || bytes.Equal(now.Data, d.Data) && now.Ref == d.Ref)
		})
		s.files[u] = slices.DeleteFunc(s.files[u], func(f files.File) bool {
			now, there := t.File(u, f.Place)
			return there && now.Ref == f.Ref
		})
	})
	old.Takes(func(t *takes.Table, ft *files.Table) {
		ft.Results(u, func(f *files.File) {
			if k, _ := t.Take(u, f.Place.Path()); k.Mark != "" || k.Note != "" {
				s.said[u] = append(s.said[u], k)
			}
		})
	})
	c.Machine.Takes(func(t *takes.Table, _ *files.Table) {
		s.said[u] = slices.DeleteFunc(s.said[u], func(k takes.Take) bool {
			now, _ := t.Take(u, k.Path)
			return now.Mark != "" || now.Note != ""
		})
	})
}

// List names what was put aside and is missing in the workshop.
func (s *Salvage) List() Left {
	l := Left{Aside: s.aside, Jobs: []string{}, Docs: []string{}, Accounts: append([]string{}, s.accounts...), MissingAccounts: s.missing}
	for _, j := range s.jobs {
		l.Jobs = append(l.Jobs, fmt.Sprintf("%s (%s)", j.ID, j.State))
	}
	for _, u := range accounts.SortedUsers(s.docs) {
		for _, d := range s.docs[u] {
			l.Docs = append(l.Docs, string(u)+"/"+d.Path)
		}
	}
	for _, all := range s.files {
		l.Files += len(all)
	}
	return l
}

// maxAdopted bounds the rows of one entry: with their bodies they must fit.
const maxAdopted = 64

// Restore enters what is missing. Documents that exist in another form get a
// name of their own; files whose name is taken go to a folder of their own, and
// the history of their job says so. Doing it twice changes nothing.
func (s *Salvage) Restore(ctx context.Context) error {
	moved, err := s.bringFiles(ctx)
	if err != nil {
		return err
	}
	for u, docs := range s.docs {
		for _, d := range docs {
			if err := s.bringDoc(ctx, u, d); err != nil {
				return err
			}
		}
	}
	var batch []jobs.Job
	size := 0
	flush := func() error {
		if len(batch) == 0 {
			return nil
		}
		_, err := s.Propose.Propose(ctx, &jobs.Adopt{Rows: batch, Reason: jobs.Because(jobs.WhySalvaged)})
		batch, size = nil, 0
		return err
	}
	for _, j := range s.jobs {
		if j.History != "" && len(moved[j.ID]) > 0 {
			if j.History, err = s.renamed(ctx, &j, moved[j.ID]); err != nil {
				return err
			}
		}
		if len(batch) >= maxAdopted || size+len(j.Body) > jobs.MaxBody {
			if err := flush(); err != nil {
				return err
			}
		}
		batch, size = append(batch, j), size+len(j.Body)
	}
	if err := flush(); err != nil {
		return err
	}
	return s.bringMarks(ctx, moved)
}

// bringMarks says of takes again what their owners said.
func (s *Salvage) bringMarks(ctx context.Context, moved map[jobs.ID]map[files.Place]files.Place) error {
	for u, all := range s.said {
		for _, k := range all {
			if to, ok := moved[jobs.ID{User: u, Prompt: k.Prompt}][files.PlaceOf(files.Output, k.Path)]; ok {
				k.Path = to.Path()
			}
			_, err := s.Propose.Propose(ctx, &takes.SetMark{User: u, Paths: []string{k.Path}, Mark: k.Mark}, &takes.SetNote{User: u, Path: k.Path, Note: k.Note})
			if err != nil && cluster.CodeOf(err) != cluster.NotFound { // its file was removed meanwhile
				return err
			}
		}
	}
	return nil
}

func (s *Salvage) bringDoc(ctx context.Context, u cluster.User, d files.Doc) error {
	put := &files.PutDoc{User: u, Path: d.Path, Data: d.Data, Ref: d.Ref, Size: d.Size, IfAbsent: true}
	_, err := s.Propose.Propose(ctx, put)
	if cluster.CodeOf(err) != cluster.Conflict {
		return err
	}
	dot := strings.LastIndex(put.Path, ".")
	if dot < strings.LastIndex(put.Path, "/") || dot < 0 {
		dot = len(put.Path)
	}
	put.Path = put.Path[:dot] + " (salvaged)" + put.Path[dot:]
	if _, err = s.Propose.Propose(ctx, put); cluster.CodeOf(err) == cluster.Conflict {
		return nil // it was brought back before
	}
	return err
}

// bringFiles enters media files and returns where those of each job went that
// could not keep their place.
func (s *Salvage) bringFiles(ctx context.Context) (map[jobs.ID]map[files.Place]files.Place, error) {
	moved := map[jobs.ID]map[files.Place]files.Place{}
	for u, all := range s.files {
		for part := range slices.Chunk(all, 200) {
			out, err := s.Propose.Propose(ctx, &files.Adopt{User: u, Files: part})
			if err != nil {
				return nil, err
			}
			var entered []files.Place
			if err := out.Decode(&entered); err != nil {
				return nil, fmt.Errorf("could not read the list of restored files: %w", err)
			}
			var again []files.File
			for _, f := range part {
				if slices.Contains(entered, f.Place) {
					continue
				}
				id := jobs.ID{User: u, Prompt: f.Prompt}
				if moved[id] == nil {
					moved[id] = map[files.Place]files.Place{}
				}
				was := f.Place
				f.Place.Subfolder = strings.Trim("salvaged/"+f.Prompt[:min(8, len(f.Prompt))]+"/"+was.Subfolder, "/")
				moved[id][was] = f.Place
				again = append(again, f)
			}
			if len(again) > 0 {
				if _, err := s.Propose.Propose(ctx, &files.Adopt{User: u, Files: again}); err != nil {
					return nil, err
				}
			}
		}
	}
	return moved, nil
}

// renamed is a job's history with the names that its files have now.
func (s *Salvage) renamed(ctx context.Context, j *jobs.Job, moved map[files.Place]files.Place) (cluster.Ref, error) {
	f, err := s.Blobs.Open(ctx, j.History)
	if err != nil {
		return "", fmt.Errorf("could not read the history of job %s: %w", j.ID, err)
	}
	defer f.Close()
	packed, err := io.ReadAll(f)
	if err != nil {
		return "", fmt.Errorf("could not read the history of job %s: %w", j.ID, err)
	}
	raw, err := comfy.Unpack(packed)
	if err != nil {
		return "", err
	}
	var entry comfy.HistoryEntry
	if err := json.Unmarshal(raw, &entry); err != nil {
		return "", fmt.Errorf("could not read the history of job %s: %w", j.ID, err)
	}
	for i, field := range entry.Outputs {
		own, err := comfy.RewriteOutputFiles(field.Value, func(_ string, _ int, item comfy.FileItem) (comfy.FileItem, error) {
			if to, ok := moved[files.Place{Area: files.Area(item.Type), Subfolder: item.Subfolder, Name: item.Filename}]; ok {
				return comfy.FileItem{Filename: to.Name, Subfolder: to.Subfolder, Type: string(to.Area)}, nil
			}
			return item, nil
		})
		if err != nil {
			return "", err
		}
		entry.Outputs[i].Value = json.RawMessage(own)
	}
	again := comfy.Pack(entry.Encode())
	ref, _, err := s.Blobs.Put(ctx, bytes.NewReader(again), int64(len(again)))
	return ref, err
}
