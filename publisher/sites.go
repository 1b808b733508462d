package publisher

import (
	"context"
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// TrustSites has the same effect as check.trusted_sites in the job file.
func (f *JobFile) TrustSites() { f.Check.TrustedSites, f.Checked = true, true }

// siteCounts adds up the results that were confirmed within each site.
func siteCounts(levels []*tally) map[task.Key]uint64 {
	counts := map[task.Key]uint64{}
	for _, t := range levels {
		for site, n := range t.sites {
			counts[site] += n
		}
	}
	return counts
}

// sites returns the manifest's list of the sites that the fetched results name.
func (f *fetcher) sites(ctx context.Context, levels []*tally) (all []protocol.SiteResults, err error) {
	counts := siteCounts(levels)
	if len(counts) == 0 {
		return nil, nil
	}
	if !f.spec.Check.TrustedSites {
		return nil, wrongAnswer("some results were confirmed within one site, but the job did not allow that")
	}
	view, err := f.source.Job(ctx, f.job) // more results may have become final since the fetch began
	if err != nil {
		return nil, err
	}
	for _, site := range view.Sites {
		if n := counts[site.Account]; n > 0 && protocol.CheckSiteName(site.Name) == nil {
			site.Results = n
			all = append(all, site)
			delete(counts, site.Account)
		}
	}
	if len(counts) > 0 {
		return nil, wrongAnswer("some results were confirmed within a site that the job's record does not name")
	}
	return all, nil
}

// sites checks that the manifest counts what the results say, and that the job allowed it.
func (v *verifier) sites(m *Manifest, levels []*tally) {
	counts, stated := siteCounts(levels), map[task.Key]uint64{}
	for _, site := range m.Sites {
		stated[site.Account] += site.Results
	}
	if !maps.Equal(counts, stated) {
		v.report.add(manifestName, "its counts of results confirmed within a site do not match the results")
	}
	if len(counts) > 0 && !m.Spec.Check.TrustedSites {
		v.report.add(manifestName, "some results were confirmed within one site, but the job did not allow that")
	}
	v.report.TrustedSites, v.report.Sites = m.Spec.Check.TrustedSites, slices.Clone(m.Sites)
}
