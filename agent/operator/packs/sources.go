package packs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// omittedSign starts an entry of Pack.Signs that names a submodule or Git requirement which is left out.
const omittedSign = "omitted "

// Bounds of a pack's submodules and Git requirements. All packs are stored in one log entry.
const (
	maxSources     = 12
	maxSourceBytes = 3000
)

var errTooManySources = errors.New("the node pack has too many submodules and Git requirements")

// file is a file of a pack or of one of its submodules.
type file struct {
	name, object string
	size         int64
}

// sourceReader pins a pack's submodules and Git requirements without running any of their code.
type sourceReader struct {
	repository
	pack    *operations.Pack
	sources []operations.GitSource
	omitted []string
}

var (
	shortCommit = regexp.MustCompile(`^[0-9a-f]{7,39}$`)
	sshLink     = regexp.MustCompile(`^(?:ssh://git@([\w.-]+)/|git@([\w.-]+):|git://([\w.-]+)/)`)
)

// fetch downloads a branch, tag or commit, and returns the commit.
func (r repository) fetch(ctx context.Context, link, ref string) (string, error) {
	_, err := r.git(ctx, "", "fetch", "--quiet", "--depth=1", "--", link, cmp.Or(ref, "HEAD"))
	name := "FETCH_HEAD"
	if err != nil && shortCommit.MatchString(ref) { // Only the history can complete it.
		name = ref
		_, err = r.git(ctx, "", "fetch", "--quiet", "--depth=100000", "--", link, "+refs/heads/*:refs/searched/*")
	}
	if err != nil {
		return "", err
	}
	commit, err := r.git(ctx, "", "rev-parse", "--verify", name+"^{commit}")
	return strings.TrimSpace(commit), err
}

// allowedLink returns the address from which to fetch a link that was found in the repository parent.
// The leader fetches before approval, so a pack may only name the public hosts and its own.
func allowedLink(link, parent, pack string) (string, bool) {
	link = sshLink.ReplaceAllString(link, "https://$1$2$3/")
	if strings.HasPrefix(link, "./") || strings.HasPrefix(link, "../") {
		link, _ = url.JoinPath(parent, link) // An error leaves "", which is refused.
	}
	u, err := url.Parse(link)
	own, ownErr := url.Parse(pack)
	if err != nil || ownErr != nil || u.User != nil || u.RawQuery != "" || len(link) > 200 || cluster.Plain(link, 200) != link {
		return "", false
	}
	return link, public.MatchString(link) || u.Scheme == own.Scheme && u.Host == own.Host
}

// add pins one repository, and returns its files together with those of its submodules.
func (s *sourceReader) add(ctx context.Context, source operations.GitSource, parent, ref string) ([]file, error) {
	if len(s.sources)+len(s.omitted) >= maxSources {
		return nil, errTooManySources
	}
	what := "the Git requirement " + cluster.Plain(path.Base(source.Link), 80)
	if source.Folder != "" {
		what = "the submodule " + cluster.Plain(source.Folder, 80)
	}
	link, allowed := allowedLink(source.Link, parent, s.pack.Link)
	if !allowed {
		s.omitted = append(s.omitted, what+", which won't be installed because it isn't a public repository on GitHub, GitLab or Codeberg")
		return nil, nil
	}
	commit, err := s.fetch(ctx, link, ref)
	switch {
	case err != nil && install.CommitGone(err):
		s.omitted = append(s.omitted, what+", which won't be installed because it is private or no longer exists")
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	source.Link, source.Commit = link, commit
	s.sources = append(s.sources, source)
	return s.files(ctx, source)
}

// files lists a commit that has been fetched. It includes submodules if the pack's approval will.
func (s *sourceReader) files(ctx context.Context, in operations.GitSource) (files []file, err error) {
	tree, err := s.git(ctx, "", "ls-tree", "-rlz", in.Commit)
	if err != nil {
		return nil, err
	}
	var links map[string]string
	for line := range strings.SplitSeq(tree, "\x00") {
		about, name, _ := strings.Cut(line, "\t")
		switch f := strings.Fields(about); {
		case len(f) == 4 && f[1] == "blob":
			size, _ := strconv.ParseInt(f[3], 10, 48)
			files = append(files, file{path.Join(in.Folder, name), f[2], size})
		case len(f) == 4 && f[1] == "commit" && s.pack.Build && filepath.IsLocal(name):
			if links == nil {
				links = s.submoduleLinks(ctx, in.Commit)
			}
			if links[name] == "" { // a repository that was committed by accident
				continue
			}
			more, err := s.add(ctx, operations.GitSource{Link: links[name], Requirement: in.Requirement, Folder: path.Join(in.Folder, name)}, in.Link, f[2])
			if err != nil {
				return nil, err
			}
			files = append(files, more...)
		}
	}
	return files, nil
}

// submoduleLinks returns the links in a commit's .gitmodules by path.
func (s *sourceReader) submoduleLinks(ctx context.Context, commit string) map[string]string {
	text, _ := s.git(ctx, "", "config", "--no-includes", "--blob", commit+":.gitmodules", "--null", "--list") // A missing or invalid file has none.
	settings, links := map[string]string{}, map[string]string{}
	for entry := range strings.SplitSeq(text, "\x00") {
		key, value, _ := strings.Cut(entry, "\n")
		settings[key] = value
	}
	for key, folder := range settings {
		if section, ok := strings.CutSuffix(key, ".path"); ok {
			links[path.Clean(folder)] = settings[section+".url"]
		}
	}
	return links
}

// finish pins the Git requirements, and records all sources in the pack.
func (s *sourceReader) finish(ctx context.Context, requirements []install.GitRequirement) error {
	for _, r := range requirements {
		if _, err := s.add(ctx, operations.GitSource{Link: r.Link, Requirement: r.Line}, "", r.Ref); err != nil {
			return err
		}
	}
	if s.pack.Sources = operations.EncodeSources(s.sources); len(s.pack.Sources) > maxSourceBytes {
		return errTooManySources
	}
	for _, what := range s.omitted {
		s.pack.Signs = append(s.pack.Signs, omittedSign+what)
	}
	return nil
}

// findings describes a pack's signs.
func findings(p operations.Pack) (lines []string) {
	for _, sign := range signs() {
		switch {
		case !slices.Contains(p.Signs, sign.code), p.Build && sign.code == "modules": // Submodules are listed with their commits.
		case p.Build && sign.code == "install":
			lines = append(lines, "includes an install.py, which will be run without network access after approval")
		default:
			lines = append(lines, sign.words)
		}
	}
	for _, sign := range p.Signs {
		if what, ok := strings.CutPrefix(sign, omittedSign); ok {
			lines = append(lines, "uses "+what)
		}
	}
	return lines
}
