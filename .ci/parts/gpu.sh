# shellcheck shell=bash
# The shaders, on a card that a CPU plays. The part tests runs the self-test on it too.

check long shaders test:addons/gpu/vulkan
shaders() {
  need_vulkan
  step "every format, shape and variant gives the bits of the CPU"
  tests ./addons/gpu/vulkan -args -card
}
