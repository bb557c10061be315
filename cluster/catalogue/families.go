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
	notInEU       bool   // its licence excludes the EU, whatever a page says
}

const (
	h3Rule  = "MiniMax H3 isn't licensed in the EU, the UK, the US or South Korea without a separate agreement with MiniMax. That includes showing its results there."
	ltxRule = "LTX-2's licence requires you to state clearly that anything you share from it is machine generated. Its Attachment A lists other restrictions."
)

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
	rule: ltxRule,
}, {
	file:    regexp.MustCompile(`(?i)ltx[-_]?2\.5[-_]`),
	licence: "LTX-2.x Community License", page: "https://huggingface.co/Lightricks/LTX-2.5",
	rule: ltxRule,
}, {
	file:    regexp.MustCompile(`(?i)minimax[-_. ]?h3[-_. ]?image`),
	licence: "MiniMax-H3-Image Community License", page: "https://huggingface.co/MiniMaxAI/MiniMax-H3-Image",
	rule: h3Rule, notInEU: true,
	alternative: "FLUX.2 Klein 4B is an alternative, under Apache 2.0.",
}, {
	file:    regexp.MustCompile(`(?i)(minimax|fast|pika)[-_. ]?h3`), // with the models that are derived from it
	licence: "MiniMax H3 Community License", page: "https://huggingface.co/MiniMaxAI/MiniMax-H3",
	rule: h3Rule, notInEU: true,
	alternative: "LTX-2.5 is an alternative that is licensed worldwide.",
}, {
	file:    regexp.MustCompile(`(?i)hunyuan[-_. ]?(video|image|3d)`),
	licence: "Tencent Hunyuan Community License", page: "https://huggingface.co/tencent",
	rule: "Tencent's Hunyuan models aren't licensed in the EU, the UK or South Korea.", notInEU: true,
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
// none, or leaves out a restriction on commercial use. A LoRA keeps its author's, but no page lifts an exclusion of the EU.
func (m *Model) KnownLicence() Licence {
	l, f := m.Licence, m.family()
	l.NotInEU = l.NotInEU || f.notInEU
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
