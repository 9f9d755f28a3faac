package docs

import (
	"flag"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

const root = ".."

var archive = flag.String("archive", "", "TestLinks: check this unpacked release archive instead of the repository, as .ci/release does")

// Every relative link of every page leads to a file, and what follows a # in it to a heading.
func TestLinks(t *testing.T) {
	t.Parallel()
	files := os.DirFS(root)
	pages := markdown(t)
	if *archive != "" {
		files = os.DirFS(*archive)
		pages = pagesIn(t, files)
	}
	require.Greater(t, len(pages), 15)
	require.Contains(t, pages, "README.md")
	require.Contains(t, pages, "CONTRIBUTING.md")
	require.Empty(t, brokenLinks(files, pages))
}

// A release archive has another README. Its links work, and so do the links of the other pages to it.
func TestLinksWithReleaseReadme(t *testing.T) {
	t.Parallel()
	files := os.DirFS(root)
	pages := markdown(t)
	readme, err := fs.ReadFile(files, ".ci/release-readme.in")
	require.NoError(t, err)
	pages["README.md"] = string(readme)
	require.Empty(t, brokenLinks(files, pages))
}

func TestIndexListsEveryPage(t *testing.T) {
	t.Parallel()
	const index = "docs/README.md"
	pages := markdown(t)
	listed := []string{"README.md", index}
	for _, link := range links(pages[index]) {
		listed = append(listed, path.Join("docs", link))
	}
	for page := range pages {
		require.Contains(t, listed, page, "%s has no link to this page", index)
	}
}

// mentionedPage matches the path of a page in a message or a comment, with its anchor.
var mentionedPage = regexp.MustCompile(`\bdocs/[\w/-]+\.md(#[\w-]+)?`)

// The pages that the source names exist.
func TestSourceNamesRealPages(t *testing.T) {
	t.Parallel()
	files := os.DirFS(root)
	pages := markdown(t)
	mentions := make(map[string]string)
	for _, dir := range []string{"aof", "client", "cluster", "cmd", "replication", "server", "store"} {
		require.NoError(t, fs.WalkDir(files, dir, func(name string, _ fs.DirEntry, err error) error {
			isSource := slices.Contains([]string{".go", ".js", ".ts", ".py", ".rb", ".php", ".json"}, path.Ext(name))
			if err != nil || !isSource || strings.Contains(name, "/node_modules/") {
				return err
			}
			text, err := fs.ReadFile(files, name)
			for _, mention := range mentionedPage.FindAllString(string(text), -1) {
				mentions[mention] = name
			}
			return err
		}))
	}
	require.Greater(t, len(mentions), 10)
	for mention, source := range mentions {
		page, fragment, _ := strings.Cut(mention, "#")
		require.NotEmpty(t, pages[page], "%s names %s", source, mention)
		if fragment != "" {
			require.Contains(t, headings(pages[page]), fragment, "%s names %s", source, mention)
		}
	}
}

// brokenLinks describes each link of the pages that leads nowhere in files.
func brokenLinks(files fs.FS, pages map[string]string) (broken []string) {
	for page, text := range pages {
		for _, link := range links(text) {
			target, fragment, _ := strings.Cut(link, "#")
			file := page
			if target != "" {
				file = path.Join(path.Dir(page), target)
			}
			_, err := fs.Stat(files, file)
			lacksHeading := fragment != "" && !slices.Contains(headings(pages[file]), fragment)
			if err != nil || lacksHeading {
				broken = append(broken, page+" has the link "+link)
			}
		}
	}
	return broken
}

// markdown returns the pages of the repository by their path from its root.
func markdown(t *testing.T) map[string]string {
	t.Helper()
	return pagesIn(t, os.DirFS(root))
}

// pagesIn returns the pages among files by their path.
func pagesIn(t *testing.T, files fs.FS) map[string]string {
	t.Helper()
	pages := make(map[string]string)
	require.NoError(t, fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".md" {
			if d != nil && d.IsDir() && (d.Name() == ".git" || d.Name() == "testdata") {
				return fs.SkipDir
			}
			return err
		}
		text, err := fs.ReadFile(files, name)
		pages[name] = string(text)
		return err
	}))
	return pages
}

var (
	fence    = regexp.MustCompile("(?ms)^```.*?^```$")
	mdLink   = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	htmlLink = regexp.MustCompile(`(?:src|href)="([^"]+)"`)
	heading  = regexp.MustCompile(`(?m)^#{1,6} +(.*)$`)
	noAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// links returns the links of a page that are relative.
func links(text string) (list []string) {
	text = fence.ReplaceAllString(text, "")
	for _, m := range append(mdLink.FindAllStringSubmatch(text, -1), htmlLink.FindAllStringSubmatch(text, -1)...) {
		if u, err := url.Parse(m[1]); err != nil || u.Scheme == "" {
			list = append(list, m[1])
		}
	}
	return list
}

// headings returns the anchors that a page's headings are given, as GitHub does.
func headings(text string) (list []string) {
	for _, m := range heading.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1) {
		list = append(list, strings.ReplaceAll(noAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return list
}

func TestLinksAreFound(t *testing.T) {
	t.Parallel()
	const text = "# A [page](b.md#x-y)\n```\n[no](no)\n# no\n```\n![p](p.png) [out](https://example.org/) [self](#z)\n<img src=\"i.png\">\n## Health, and `x`\n"
	require.Equal(t, []string{"b.md#x-y", "p.png", "#z", "i.png"}, links(text))
	require.Equal(t, []string{"a-pagebmdx-y", "health-and-x"}, headings(text))
}

func TestBrokenLinksAreFound(t *testing.T) {
	t.Parallel()
	files := fstest.MapFS{
		"README.md": {Data: []byte("# Top\n[ok](docs/a.md) [ok](docs) [ok](#top) [no](CONTRIBUTING.md)")},
		"docs/a.md": {Data: []byte("[ok](../README.md#top) [no](../README.md#end) [no](../../README.md)")},
	}
	require.ElementsMatch(t, []string{
		"README.md has the link CONTRIBUTING.md", "docs/a.md has the link ../README.md#end", "docs/a.md has the link ../../README.md",
	}, brokenLinks(files, pagesIn(t, files)))
}
