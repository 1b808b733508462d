package state

import (
	"cmp"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// The leader validates the text and pictures in these commands. Apply must not, because the set of printable
// characters depends on the Go release.

// Profile is how the cluster describes itself. Snapshots share News, so it is replaced, but never modified.
type Profile struct {
	Name        string              `msgpack:"n,omitempty"`
	Institution string              `msgpack:"i,omitempty"`
	Contact     string              `msgpack:"c,omitempty"`
	Logo        *Picture            `msgpack:"l,omitempty"`
	News        []protocol.NewsItem `msgpack:"w,omitempty"` // newest first
	LastNews    uint32              `msgpack:"p,omitempty"` // the highest ID so far
	Changed     task.Millis         `msgpack:"t,omitempty"`
	Privacy     string              `msgpack:"v,omitempty" since:"4"`
	Terms       string              `msgpack:"u,omitempty" since:"4"`
}

// Name returns the name that the operator chose for the cluster, or "".
func (c *Cluster) Name() string { return c.Profile.Name }

// Public returns the profile as clients see it. The caller must not modify its news.
func (p *Profile) Public() protocol.Profile {
	return protocol.Profile{
		Name: p.Name, Institution: p.Institution, Contact: p.Contact, Privacy: p.Privacy, Terms: p.Terms,
		Logo: p.Logo.Sum(), News: p.News, Changed: p.Changed,
	}
}

// touch records a change. Unlike a counter, the time does not repeat after a backup is restored.
func (p *Profile) touch(now task.Millis) { p.Changed = max(now, p.Changed+1) }

// SetProfile changes the cluster's name, institution, contact, logo, privacy notice or terms.
type SetProfile struct {
	Request `msgpack:"q"`
	Change  protocol.SetProfile `msgpack:"c"`
}

func (c *SetProfile) apply(s *State) Answer {
	if why := s.cluster.permit(c.Request.Key, protocol.RoleAdmin, toChangeProfile); why != nil {
		return refusal(why)
	}
	p := &s.cluster.Profile
	p.Name = givenOr(c.Change.Name, p.Name)
	p.Institution = givenOr(c.Change.Institution, p.Institution)
	p.Contact = givenOr(c.Change.Contact, p.Contact)
	p.Privacy = givenOr(c.Change.Privacy, p.Privacy)
	p.Terms = givenOr(c.Change.Terms, p.Terms)
	if c.Change.RemoveLogo {
		p.Logo = nil
	}
	if len(c.Change.Logo) > 0 {
		p.Logo = newPicture(c.Change.Logo)
	}
	p.touch(s.cluster.Now)
	return Answer{}
}

func givenOr(given *string, old string) string { return *cmp.Or(given, &old) }

// ChangeNews posts or removes a news item.
type ChangeNews struct {
	Request `msgpack:"q"`
	Change  protocol.ChangeNews `msgpack:"c"`
}

func (c *ChangeNews) apply(s *State) Answer {
	if why := s.cluster.permit(c.Request.Key, protocol.RoleAdmin, toChangeNews); why != nil {
		return refusal(why)
	}
	p := &s.cluster.Profile
	if c.Change.Post != nil {
		p.LastNews++
		item := *c.Change.Post
		item.ID, item.Posted = p.LastNews, s.cluster.Now
		p.News = append([]protocol.NewsItem{item}, p.News[:min(len(p.News), protocol.MaxNews-1)]...)
	} else {
		i := slices.IndexFunc(p.News, func(item protocol.NewsItem) bool { return item.ID == c.Change.Remove })
		if i < 0 {
			return refuse(noSuchNews, c.Change.Remove)
		}
		p.News = slices.Concat(p.News[:i], p.News[i+1:])
	}
	p.touch(s.cluster.Now)
	return Answer{}
}

// SetProjectProfile changes a project's title, people, description or links.
type SetProjectProfile struct {
	Request `msgpack:"q"`
	Change  protocol.SetProjectProfile `msgpack:"c"`
}

func (c *SetProjectProfile) apply(s *State) Answer {
	return s.Registry.setProjectProfile(c.Request.Key, &c.Change)
}

func (s *Registry) setProjectProfile(sender task.Key, change *protocol.SetProjectProfile) Answer {
	id, why := s.ownProject(sender, change.Project)
	if change.OnlyRemoves() {
		id, why = s.moderatedProject(sender, change.Project, projectText)
	}
	if why != nil {
		return refusal(why)
	}
	var profile protocol.ProjectProfile
	var description string
	if old := s.projects.At(id); !change.Clear {
		description = old.Description
		if old.Profile != nil {
			profile = *old.Profile
		}
	}
	profile.Title, profile.People = givenOr(change.Title, profile.Title), givenOr(change.People, profile.People)
	profile.Links, why = changeLinks(slices.Clone(profile.Links), change)
	if why != nil {
		return refusal(why)
	}
	p := s.projects.Edit(id)
	p.Description, p.Profile = givenOr(change.Description, description), &profile
	if profile.Title == "" && profile.People == "" && len(profile.Links) == 0 {
		p.Profile = nil
	}
	return Answer{}
}

func changeLinks(links []protocol.Link, change *protocol.SetProjectProfile) ([]protocol.Link, *Refusal) {
	find := func(url string) int {
		return slices.IndexFunc(links, func(l protocol.Link) bool { return l.URL == url })
	}
	if change.RemoveLink != "" {
		i := find(change.RemoveLink)
		if i < 0 {
			return nil, because(noSuchLink, change.RemoveLink, change.Project)
		}
		links = slices.Delete(links, i, i+1)
	}
	if change.AddLink == nil {
		return links, nil
	}
	if i := find(change.AddLink.URL); i >= 0 {
		links[i] = *change.AddLink
		return links, nil
	}
	if len(links) >= protocol.MaxLinks {
		return nil, because(tooManyLinks, protocol.MaxLinks)
	}
	return append(links, *change.AddLink), nil
}
