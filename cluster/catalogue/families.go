package catalogue

import (
	"regexp"
)

// family holds the terms of models that can be recognised by their file names. A file from a volume, a
// bucket or a mirror has no page that gives its publisher's licence.
type family struct {
	file          *regexp.Regexp
	licence, page string
	rule          string // what participants should know
	alternative   string // set if the instructor is always told
}

var families = []family{{
	file:    regexp.MustCompile(`(?i)(^|/)flux[-_. ]?2[-_. ]?klein[-_. ]?(base[-_. ]?)?9b`),
	licence: "FLUX Non-Commercial License", page: "https://huggingface.co/black-forest-labs/FLUX.2-klein-9B",
	rule:        "FLUX.2 Klein 9B is licensed for non-commercial use.",
	alternative: "Klein 4B is an alternative, under Apache 2.0.",
}, {
	file:    regexp.MustCompile(`(?i)(^|/)flux-2-klein-(base-)?4b(-fp8)?\.safetensors$`),
	licence: "apache-2.0", page: "https://huggingface.co/black-forest-labs/FLUX.2-klein-4B",
}, {
	file:    regexp.MustCompile(`(?i)(^|/)ltx[-_]?2(\.3)?[-_](\d+b|dev|distilled|spatial|temporal)`),
	licence: "LTX-2 Community License", page: "https://huggingface.co/Lightricks/LTX-2",
	rule: "LTX-2's licence requires you to state clearly that anything you share from it is machine generated. Its Attachment A lists other restrictions.",
}}

func (m *Model) family() family {
	for _, f := range families {
		if f.file.MatchString(m.Name) {
			return f
		}
	}
	return family{}
}

// KnownLicence returns the licence on the model's page. Its family's applies instead if the page names
// none, or leaves out a restriction on commercial use. A LoRA keeps its author's.
func (m *Model) KnownLicence() Licence {
	l, f := m.Licence, m.family()
	unnamed := l.Name == "" || l.Name == "other" || l.Name == "unknown"
	if f.licence != "" && (unnamed || f.alternative != "" && m.Folder != "loras" && !l.NonCommercial()) {
		l.Name = f.licence
		if !l.Gated { // Access is requested on the model's own page.
			l.Link = f.page
		}
	}
	return l
}

// LicenceRule returns what participants should know about the model's licence, or "".
func (m *Model) LicenceRule() string { return m.family().rule }

// LicenceNotice returns what the instructor should know whatever the workshop's purpose, or "".
func (m *Model) LicenceNotice() string {
	f := m.family()
	if f.alternative == "" {
		return ""
	}
	return f.rule + " Read its licence before your course. " + f.alternative
}
