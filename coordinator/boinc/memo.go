package boinc

import "sync"

const maxMemo = 1 << 16 // values that are remembered; then all are forgotten

// memo remembers what takes long to compute and never changes. Its zero value is ready.
type memo[K comparable, V any] struct {
	mu    sync.Mutex
	known map[K]V
}

func (m *memo[K, V]) get(key K) (v V, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v, ok = m.known[key]
	return v, ok
}

func (m *memo[K, V]) put(key K, v V) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.known == nil || len(m.known) == maxMemo {
		m.known = map[K]V{}
	}
	m.known[key] = v
}

func (m *memo[K, V]) of(key K, compute func() V) V {
	v, ok := m.get(key)
	if !ok {
		v = compute()
		m.put(key, v)
	}
	return v
}
