// Package nginx reads a host's nginx configuration, and generates a site for the gateway that fits
// beside the existing ones, with the commands that enable it. It never changes that configuration.
package nginx

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

const (
	configDir = "/etc/nginx"
	// The name sorts last, because nginx makes the first block on a port its default.
	siteName   = "zz-comfyume.conf"
	maxNesting = 20
)

// word is a token of the configuration, without its quotes.
type word struct {
	text, file string
	line       int
}

// server holds the arguments of a server block's own directives, by name.
type server map[string][][]word

func (s server) first(directive string) string {
	if all := s[directive]; len(all) > 0 {
		return all[0][0].text
	}
	return ""
}

// names returns the places where the block claims a domain.
func (s server) names(domain string) (found []word) {
	for _, args := range s["server_name"] {
		for _, name := range args {
			if strings.EqualFold(name.text, domain) {
				found = append(found, name)
			}
		}
	}
	return found
}

// Config is a host's configuration.
type Config struct {
	servers  []server
	sitePath string // where nginx would load our site from
}

// Read parses /etc/nginx/nginx.conf and its includes. Unlike nginx -T, it works on a configuration
// that nginx rejects.
func Read(root fs.FS) (*Config, error) {
	c := &Config{}
	if err := c.parse(root, configDir+"/nginx.conf", "/", 0); err != nil {
		return nil, err
	}
	if c.sitePath == "" {
		return nil, fmt.Errorf("%s/nginx.conf includes no folder of sites", configDir)
	}
	return c, nil
}

var token = regexp.MustCompile(`(?s)#[^\n]*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[;{}]|(?:\$\{|\\.|[^\s;{])+`)

// parse reads a file that is included in a block, such as /http/server.
func (c *Config) parse(root fs.FS, file, block string, depth int) error {
	if depth > maxNesting {
		return fmt.Errorf("%s includes itself", file)
	}
	raw, err := fs.ReadFile(root, file[1:])
	if err != nil {
		return err
	}
	var words []word
	text, line, counted := string(raw), 1, 0
	for _, at := range token.FindAllStringIndex(text, -1) {
		line, counted = line+strings.Count(text[counted:at[0]], "\n"), at[0]
		switch t := text[at[0]:at[1]]; {
		case t[0] == '#':
			continue
		case t == "}":
			block = path.Dir(block)
		case t != "{" && t != ";":
			words = append(words, word{strings.Trim(t, `"'`), file, line})
			continue
		case t == "{" && len(words) > 0:
			if block = path.Join(block, words[0].text); block == "/http/server" {
				c.servers = append(c.servers, server{})
			}
		case len(words) < 2:
		case words[0].text == "include":
			if err := c.include(root, absolute(words[1].text), block, depth+1); err != nil {
				return err
			}
		case block == "/http/server" && len(c.servers) > 0:
			s := c.servers[len(c.servers)-1]
			s[words[0].text] = append(s[words[0].text], words[1:])
		}
		words = nil
	}
	return nil
}

func (c *Config) include(root fs.FS, pattern, block string, depth int) error {
	dir, name := path.Split(pattern)
	if block == "/http" && (name == "*" || name == "*.conf") && !strings.Contains(dir, "*") {
		c.sitePath = dir + siteName
	}
	files, err := fs.Glob(root, pattern[1:])
	for _, file := range files {
		if err == nil && !strings.HasPrefix(path.Base(file), ".") { // nginx's patterns skip hidden files.
			err = c.parse(root, "/"+file, block, depth)
		}
	}
	return err
}

func absolute(file string) string {
	if path.IsAbs(file) {
		return path.Clean(file)
	}
	return path.Join(configDir, file)
}

// Certificates returns the certificate and key files of the blocks that claim a domain.
func (c *Config) Certificates(domain string) (pairs [][2]string) {
	for _, s := range c.servers {
		if cert := s.first("ssl_certificate"); cert != "" && !strings.Contains(cert, "$") && s.names(domain) != nil {
			pairs = append(pairs, [2]string{absolute(cert), absolute(s.first("ssl_certificate_key"))})
		}
	}
	return pairs
}
