package packs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gpu/install"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// sign is something that a pack's files suggest. It is found by patterns: code that wants to hide, does.
type sign struct {
	code, words string
	file, text  *regexp.Regexp
}

var signs = sync.OnceValue(func() []sign {
	re := regexp.MustCompile
	return []sign{
		{"programs", "starts other programs", nil, re(`\bsubprocess\b|\bos\.(system|popen|exec|spawn)`)},
		{"eval", "executes dynamically generated code", nil, re(`(^|[^.\w])(eval|exec)\(`)},
		{"network", "uses the network", nil, re(`(import|from) +(requests|urllib|httpx|socket|huggingface_hub)\b|ClientSession`)},
		{"pickle", "loads files that can run code (pickle)", nil, re(`pickle\.load|torch\.load|marshal\.load`)},
		{"pip", "tries to install its own libraries with pip; only its listed requirements will be installed", nil, re(`['"]pip['"], *['"]install`)},
		{"routes", "has more web routes than this report lists; they probably won't work", nil, nil},
		{"scripts", "includes browser scripts, which need separate approval", re(`\.js$`), nil},
		{"binaries", "includes compiled code, which can't be reviewed", re(`\.(so|pyc|pyd|dll|exe|whl)$`), nil},
		{"install", "includes an install.py, which won't be run", re(`^install\.py$`), nil},
		{"modules", "uses Git submodules, which won't be downloaded", re(`^\.gitmodules$`), nil},
		{"links", "has links or pip options in its requirements that will be skipped", nil, nil},
		{"pyproject", "lists requirements in pyproject.toml, which will be installed", nil, nil},
		{"installer-requirements", "has a requirements file for install.py; those requirements will be installed", nil, nil},
		{"cupy", "imports CuPy, which isn't in its requirements, so nodes that need it will fail", nil, nil},
	}
})

var importsCuPy = regexp.MustCompile(`(?m)^(import|from) cupy\b`)

var host = regexp.MustCompile(`["']https?://([a-z0-9][a-z0-9.-]{2,60})`)

// Bounds of a pack.
const (
	maxBytes        = 1 << 30
	maxCode         = 32 << 20 // of its Python
	maxRequirements = 2000     // bytes
)

// Read reads the next pack that was asked for. It may take minutes.
func (d *Desk) Read(ctx context.Context) error {
	all := d.Operations().Software.Packs
	i := slices.IndexFunc(all, func(p operations.Pack) bool { return p.State == operations.Reading })
	if i < 0 {
		return nil
	}
	read := all[i]
	read.State, read.Build = operations.Asked, d.Level() >= state.PackBuildsLevel
	if err := inspect(ctx, &read); err != nil {
		read = all[i]
		read.State, read.Said = operations.Unreadable, cluster.Plain(err.Error(), 300)
	}
	return d.editSoftware(ctx, operations.DidAsk, read.Name, func(s *operations.Software) error {
		if e := s.Home(read.Name); e != nil && slices.Contains(e.Packs, read.Pin) {
			read.State = operations.Approved // nothing is new
		}
		if p := s.Pack(read.Name); p != nil && p.State == operations.Reading && p.Link == read.Link && p.Ref == read.Ref {
			read.AskedBy = p.AskedBy
			*p = read
		}
		return nil
	})
}

// repository is a bare one: nothing of a pack is written out as a file, or filtered by its own attributes.
type repository string

// git returns what it printed, up to maxCode. It knows nobody's credentials, and can write and hold only so much.
func (r repository) git(ctx context.Context, in string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", `ulimit -f 1000000; exec git "$@"`, "sh", "-c", "fetch.unpackLimit=1"}, args...)...)
	cmd.Env = append(sandbox.Environment(os.Environ(), []string{"GIT_SSL_CAINFO"}), "HOME="+string(r), "GIT_DIR="+string(r), "GIT_TERMINAL_PROMPT=0", "GIT_ALLOC_LIMIT=256m")
	out, said := &bounded{}, &bounded{}
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = string(r), strings.NewReader(in), out, said, time.Second
	if err := cmd.Run(); err != nil {
		return "", errors.New(cmp.Or(said.text.String(), "the repository is too large, or the download timed out"))
	}
	return out.text.String(), nil
}

type bounded struct{ text strings.Builder }

func (b *bounded) Write(p []byte) (int, error) {
	if b.text.Len() > maxCode {
		return 0, io.ErrShortWrite
	}
	return b.text.Write(p)
}

// inspect fetches the commit that is asked for, and notes what is in it.
func inspect(ctx context.Context, p *operations.Pack) error {
	if _, err := exec.LookPath("git"); err != nil {
		return errors.New("git is not installed on the leader; install it with apt-get install git")
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	dir, remove, err := folder.Temp("", "pack")
	if err != nil {
		return err
	}
	defer func() { _ = remove() }() // The next start removes what is left.
	git := func(in string, args ...string) (out string) {
		if err == nil {
			out, err = repository(dir).git(ctx, in, args...)
		}
		return out
	}
	git("", "init", "--quiet", "--bare")
	if err == nil {
		p.Commit, err = repository(dir).fetch(ctx, p.Link, p.Ref)
	}
	if err != nil {
		return err
	}
	reader := sourceReader{repository: repository(dir), pack: p}
	files, err := reader.files(ctx, operations.GitSource{Link: p.Link, Commit: p.Commit})
	var names, pythonFiles, objects []string
	for _, f := range files {
		if names, p.Bytes = append(names, f.name), p.Bytes+f.size; strings.HasSuffix(f.name, ".py") {
			pythonFiles, objects = append(pythonFiles, f.name), append(objects, f.object+"\n")
		}
	}
	read := func(name string) string {
		if i := slices.Index(names, name); i >= 0 {
			return git("", "cat-file", "blob", files[i].object)
		}
		return ""
	}
	requirements := install.ReadRequirements(read)
	var fromGit []install.GitRequirement
	if p.Build {
		fromGit, requirements.Skipped = install.ReadGitRequirements(read)
	}
	batch := git(strings.Join(objects, ""), "cat-file", "--batch=%(objectsize)")
	if err != nil {
		return err
	}
	sources := map[string]string{}
	for _, name := range pythonFiles {
		header, rest, _ := strings.Cut(batch, "\n")
		size, err := strconv.Atoi(header)
		if err != nil || size >= len(rest) {
			return errors.New("its Python files could not be read")
		}
		sources[name], batch = rest[:size], rest[size+1:]
	}
	if err := describe(p, names, sources, requirements); err != nil {
		return err
	}
	return reader.finish(ctx, fromGit)
}

// describe notes what a pack's file names, Python sources and requirements show.
func describe(p *operations.Pack, names []string, sources map[string]string, requirements install.Requirements) error {
	p.Requirements = requirements.Lines
	switch {
	case !slices.Contains(names, "__init__.py"):
		return errors.New("it has no __init__.py, so ComfyUI would not load it")
	case p.Bytes > maxBytes || len(strings.Join(p.Requirements, " ")) > maxRequirements:
		return errors.New("the node pack is over 1 GB or has too many requirements")
	}
	var all strings.Builder
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		all.WriteString(sources[name] + "\n")
	}
	code := all.String()
	routes, moreRoutes := findRoutes(sources)
	found := map[string]bool{
		"links":                  requirements.Skipped,
		"routes":                 moreRoutes,
		"pyproject":              requirements.File == "pyproject.toml",
		"installer-requirements": !slices.Contains([]string{"", "requirements.txt", "pyproject.toml"}, requirements.File),
		"cupy":                   importsCuPy.MatchString(code) && !strings.Contains(strings.ToLower(strings.Join(p.Requirements, " ")), "cupy"),
	}
	for _, route := range routes {
		p.Signs = append(p.Signs, routeSign+route)
	}
	for _, s := range signs() {
		if s.text != nil && s.text.MatchString(code) || s.file != nil && slices.ContainsFunc(names, s.file.MatchString) || found[s.code] {
			p.Signs = append(p.Signs, s.code)
		}
	}
	for _, m := range host.FindAllStringSubmatch(code, 10_000) {
		if !slices.Contains(p.Hosts, m[1]) && len(p.Hosts) < 10 {
			p.Hosts = append(p.Hosts, m[1])
		}
	}
	return nil
}
