package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/upkeep"
)

// startRetention looks after the files that this node keeps: it deletes what nothing
// names, and reads all of them again by and by.
func (c *Core) startRetention(s *Node, stack *life.Stack) {
	dir := filepath.Join(s.cfg.StateDir, "blobs")
	c.Sweep = upkeep.NewSweep(upkeep.SweepConfig{
		Local: s.Blobs, Tell: c.Mirror.Named, Named: c.NamedNow, Against: func() (string, error) { return c.AgainstSweeping(dir) },
		Trash: s.cfg.RetainTrash, Damaged: s.cfg.RetainDamaged, Logger: s.cfg.Logger,
	})
	c.Scrub = upkeep.NewScrub(upkeep.ScrubConfig{
		Local: s.Blobs, Lost: c.Mirror.Lost, Named: c.named, State: filepath.Join(dir, "scrubbed"), Logger: s.cfg.Logger,
	})
	stack.Run("sweep", c.Sweep.Run)
	stack.Run("scrub", c.Scrub.Run)
	c.startPurger(s, stack, dir)
}

// named is what this node's table names.
func (c *Core) named() map[cluster.Ref]bool {
	out := map[cluster.Ref]bool{}
	for _, ref := range c.Machine.Refs(cluster.Change{Tables: map[string]uint64{"all": 1}}) {
		if ref.Valid() {
			out[ref] = true
		}
	}
	return out
}

// confirmWithin bounds the question to the leader.
const confirmWithin = 30 * time.Second

// confirmed commits an entry of our own and waits until it is applied here: this
// node's table has all that was committed when this was called. It returns the
// entry's index.
func (c *Core) confirmed(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, confirmWithin)
	defer cancel()
	out, err := c.Propose.Propose(ctx, &state.Noop{})
	if err == nil {
		err = c.Machine.Await(ctx, out.Index)
	}
	return out.Index, err
}

// CaughtUp fails unless this node's table is the newest.
func (c *Core) CaughtUp(ctx context.Context) error {
	_, err := c.confirmed(ctx)
	return err
}

// NamedNow is what the table names after all that was committed when this was
// called. That an entry of our own went through proves it: a leader that others
// have left behind commits none.
func (c *Core) NamedNow(ctx context.Context) (map[cluster.Ref]bool, error) {
	index, err := c.confirmed(ctx)
	if err != nil {
		return nil, err
	}
	generation := c.Raft.Lineage()
	named := c.named()
	// A table that is being fetched anew is empty for a moment.
	if at, _ := c.Machine.Applied(); at < index || c.Machine.Halted() != nil || c.Raft.Lineage() != generation {
		return nil, cluster.Errorf(cluster.Unavailable, "this server is reloading its workshop data")
	}
	return named, nil
}

// AgainstSweeping is why the files in a folder are not to be deleted from: those of
// a history that was left behind can still be brought back, and those that another
// workshop stored are not ours to judge.
func (c *Core) AgainstSweeping(dir string) (string, error) {
	if c.Raft.IsHeld() {
		return "another server may have newer workshop data", nil
	}
	asides, err := c.Raft.Asides()
	if err != nil {
		return "", err
	}
	if slices.ContainsFunc(asides, func(a consensus.Aside) bool { return !a.Settled }) {
		return "this server is keeping files from an earlier copy of the workshop data, which you can restore with " + cure.Salvage.Say(), nil
	}
	id, path := string(c.Raft.Lineage().Cluster), filepath.Join(dir, "workshop")
	if id == "" {
		return "this machine is not part of a workshop yet", nil
	}
	raw, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && len(raw) == 0: // a power cut could leave an earlier release's file empty
		if err := folder.Write(path, []byte(id+"\n")); !folder.IsFull(err) {
			return "", err
		} // a full disk must not prevent deleting; the next call writes the file
	case err != nil:
		return "", err
	case strings.TrimSpace(string(raw)) != id:
		return fmt.Sprintf("the files in %s belong to another workshop; to allow them to be deleted, remove %s", dir, path), nil
	}
	return "", nil
}

// MaxLost bounds the names of missing files in a report.
const MaxLost = 500

// scrubWithin is when every file must have been read again.
const scrubWithin = 8 * 24 * time.Hour

// CheckScrub tells when files have not been read for long.
func CheckScrub(status func() upkeep.Scrubbed, now func() time.Time) life.Check {
	return life.Check{
		Name: "scrub", Every: 10 * time.Second, Fresh: time.Minute,
		Do: func(context.Context) (string, error) {
			s := status()
			detail := fmt.Sprintf("all files last verified %s, %d found corrupt so far", humanize.RelTime(time.UnixMilli(s.Finished), now(), "ago", "from now"), s.Damaged)
			if s.Finished == 0 {
				detail = fmt.Sprintf("first verification in progress, %s checked, %d found corrupt so far", humanize.Bytes(uint64(max(0, s.Read))), s.Damaged)
			}
			since := s.Finished
			if since == 0 {
				since = s.Began // the first round
			}
			if age := now().Sub(time.UnixMilli(since)); since > 0 && age > scrubWithin {
				return "", cluster.Errorf(cluster.Unavailable, "file verification has not completed for %d days: %s", int(age.Hours()/24), detail)
			}
			return detail, nil
		},
	}
}
