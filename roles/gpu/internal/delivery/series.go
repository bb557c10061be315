package delivery

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// series is a files.Series with its files and the state of its delivery.
type series struct {
	files.Series
	node    string
	members []*File

	sent    int   // members that the leader has recorded
	start   int64 // for Series.Place
	verdict files.Verdict
}

// group divides files into series and describes them for the leader.
func (d *Deliverer) group(all []*File) (out []*series) {
	slices.SortFunc(all, compareFiles)
	shareWriters(all)
	type key struct {
		node   string
		folder files.Place
		naming files.Naming
		prefix string
		width  int
	}
	var order []key
	groups := map[key][]*File{}
	add := func(k key, members ...*File) {
		if groups[k] == nil {
			order = append(order, k)
		}
		groups[k] = append(groups[k], members...)
	}
	for _, f := range all {
		k := key{node: f.node, folder: files.Place{Area: f.Place.Area, Subfolder: f.Place.Subfolder}, naming: files.ByFolder}
		if c, ok := files.ParseCounter(f.Place.Name); d.given[f.Place] && f.Place.Area == files.Input {
			k.naming = files.InPlace
		} else if ok {
			k.naming, k.prefix, k.width = files.ByCounter, c.Prefix, len(c.Digits)
			d.noteNumber(f.Place)
		}
		add(k, f)
	}
	for _, k := range slices.Clone(order) {
		if members := groups[k]; k.naming == files.ByCounter && !d.hasCounter(members) {
			delete(groups, k)
			add(key{node: k.node, folder: k.folder, naming: files.ByFolder}, members...)
		}
	}
	for _, k := range order {
		if members := groups[k]; members != nil {
			out = append(out, d.describe(k.node, k.naming, members))
		}
	}
	return out
}

// shareWriters gives files that belong together the same node: those with one counter value, and
// frames that were overwritten, whose writer is not known, with the new frames beside them.
func shareWriters(all []*File) {
	byFamily, byUnit := map[files.Place]string{}, map[unit]*File{}
	for _, f := range all {
		byFamily[f.family()] = cmp.Or(byFamily[f.family()], f.node)
	}
	for _, f := range all {
		f.node = cmp.Or(f.node, byFamily[f.family()])
		if u, ok := unitOf(f.Place); ok && !f.isText() && byUnit[u] == nil {
			byUnit[u] = f
		}
	}
	for _, f := range all {
		if u, ok := unitOf(f.Place); ok && byUnit[u] != nil && (f.isText() || f.node == "") {
			f.node = byUnit[u].node
		}
	}
}

func (d *Deliverer) noteNumber(p files.Place) {
	if u, ok := unitOf(p); ok {
		d.numbers[u] = true
	}
}

// hasCounter tells ComfyUI's counter, which must be shifted to the user's own numbers, from a
// frame number, seed or date, which must stay. A counter starts at 1 in an empty folder.
func (d *Deliverer) hasCounter(members []*File) bool {
	r := counterRange(members)
	if r.Last-r.First >= files.MaxJobFiles {
		return false
	}
	previous := unit{members[0].Place.Area, members[0].Place.Subfolder, r.Before, r.First - 1}
	var coreStyle, plainFrames, others bool
	for _, f := range members {
		c, _ := files.ParseCounter(f.Place.Name)
		coreStyle = coreStyle || strings.HasPrefix(c.Rest, "_.")
		isPlainFrame := f.isImage() && !f.reported && stem(c.Rest) == ""
		plainFrames = plainFrames || isPlainFrame
		others = others || !isPlainFrame && !f.isText()
	}
	return coreStyle || (r.First == 1 || d.numbers[previous]) && (others || !plainFrames)
}

func counterRange(members []*File) (r files.NameRange) {
	for i, f := range members {
		u, _ := unitOf(f.Place)
		if i == 0 {
			r = files.NameRange{Before: u.prefix, First: u.number}
		}
		r.First, r.Last = min(r.First, u.number), max(r.Last, u.number)
	}
	return r
}

// nameRanges returns nil if the names have too many patterns.
func nameRanges(members []*File) (out []files.NameRange) {
	index := map[files.Place]int{}
	for _, f := range members {
		r := files.RangeOf(f.Place.Name)
		if i, ok := index[f.family()]; ok {
			out[i].First, out[i].Last = min(out[i].First, r.First), max(out[i].Last, r.Last)
			continue
		}
		index[f.family()] = len(out)
		out = append(out, r)
	}
	if len(out) > files.MaxSeriesRanges {
		return nil
	}
	return out
}

func (d *Deliverer) describe(node string, naming files.Naming, members []*File) *series {
	slices.SortFunc(members, compareFiles)
	first := members[0]
	s := &series{node: node, members: members}
	s.Area, s.Sub, s.Naming, s.Count = first.Place.Area, first.Place.Subfolder, naming, int64(len(members))
	identity := fmt.Sprintf("%q %q %q %d", node, s.Area, s.Sub, naming)
	switch alone := len(members) == 1; {
	case naming == files.InPlace:
	case d.updatesResults(members):
		s.Naming, identity = files.InPlace, identity+first.Place.Name
	case naming == files.ByCounter:
		r := counterRange(members)
		s.Ranges, identity = []files.NameRange{r}, fmt.Sprintf("%s %q %d", identity, r.Before, r.Last-r.First)
	case alone && !first.isFrame():
		s.Naming = files.BySuffix
	default:
		s.Ranges = nameRanges(members)
	}
	d.identities[identity]++ // a node in a loop saves several series under one name
	s.ID = digest(8, identity, d.identities[identity])

	content := sha256.New()
	for _, f := range members {
		name := s.relativeName(f)
		if !f.reported {
			r := files.RangeOf(name)
			f.Item = fmt.Sprintf("%s/%s/%s", node, digest(8, s.ID, r.Before, r.After), cmp.Or(name[len(r.Before):len(name)-len(r.After)], "0"))
		}
		if d.items[f.Item]++; d.items[f.Item] > 1 {
			f.Item = fmt.Sprintf("%s#%d", f.Item, d.items[f.Item])
		}
		f.series = s
		s.Bytes += f.Size
		s.Reported = s.Reported || f.reported || f.patterned
		content.Write([]byte(name + "\x00"))
		content.Write(f.sum.Hash[:])
	}
	s.Fingerprint = digest(16, s.ID, d.cfg.Shot, d.signature(node), content.Sum(nil))
	s.assignRoles(d.cfg.Graph.ImageOrigin(node))
	return s
}

// updatesResults reports whether the job changed earlier results that later jobs load by name: text
// that it appended to, or a dataset. Any other result is a take, and is never overwritten.
func (d *Deliverer) updatesResults(members []*File) bool {
	if !slices.ContainsFunc(members, func(f *File) bool { return d.given[f.Place] }) {
		return false
	}
	return strings.HasPrefix(members[0].Place.Subfolder, "datasets/") || !slices.ContainsFunc(members, func(f *File) bool { return !f.isText() })
}

// relativeName is a file's name with the counter starting from 0, so that it does not depend on
// what else was in the folder.
func (s *series) relativeName(f *File) string {
	if s.Naming != files.ByCounter {
		return f.Place.Name
	}
	c, _ := files.ParseCounter(f.Place.Name)
	return fmt.Sprintf("%d%s", c.Number()-s.Ranges[0].First, c.Rest)
}

// signature hashes a node and everything upstream of it, or the whole graph if the node is not in it.
// Fingerprints leave out the embedded workflow; this keeps apart equal images from different settings.
func (d *Deliverer) signature(node string) string {
	if known, ok := d.signatures[node]; ok {
		return known
	}
	queue := d.cfg.Graph.Nodes
	if n, ok := d.cfg.Graph.Node(node); ok {
		queue = []*workflow.Node{n}
	}
	nodes := map[string]string{}
	for queue = slices.Clone(queue); len(queue) > 0; queue = queue[1:] {
		n := queue[0]
		if _, seen := nodes[n.ID]; seen {
			continue
		}
		inputs := map[string]string{}
		for _, in := range n.Inputs {
			inputs[in.Name] = string(in.Raw)
			if in.Link == nil {
				continue
			}
			inputs[in.Name] = fmt.Sprint(*in.Link)
			if source, ok := d.cfg.Graph.Node(in.Link.Node); ok {
				queue = append(queue, source)
			}
		}
		nodes[n.ID] = digest(16, n.ID, n.ClassType, inputs) // fmt prints a map in key order
	}
	d.signatures[node] = digest(16, slices.Sorted(maps.Values(nodes)))
	return d.signatures[node]
}

// digest returns n bytes of a hash of the values, in hexadecimal.
func digest(n int, values ...any) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", values))
	return hex.EncodeToString(sum[:n])
}
