# shellcheck shell=bash
# The shaders, on a card that a CPU plays. The part tests runs the self-test on it too.

check long shaders test:addons/gpu/vulkan
shaders() {
  need_vulkan
  once layers install_conda "$TOOLS/vulkan-layers" vulkan-validation-layers=1.4.341.0
  step "every format, shape and variant gives the bits of the CPU, and uses Vulkan validly"
  export VK_LAYER_PATH=$TOOLS/vulkan-layers/share/vulkan/explicit_layer.d VK_INSTANCE_LAYERS=VK_LAYER_KHRONOS_validation
  export VK_KHRONOS_VALIDATION_LOG_FILENAME=$OUTPUT/invalid.log LD_LIBRARY_PATH=$LD_LIBRARY_PATH:$TOOLS/vulkan-layers/lib
  tests ./addons/gpu/vulkan -args -card
  [ -e "$OUTPUT/invalid.log" ] || fail "The validation layers did not run."
  [ ! -s "$OUTPUT/invalid.log" ] || fail "$(head -n 50 "$OUTPUT/invalid.log")"
}
